// Package demo runs "regent demo": three real nodes on this machine. The demo kills one of them and
// starts it again.
//
// The nodes are processes of the regent program. They use the files of examples/classic unchanged,
// and a second file with the command of the app and free ports. They have a temporary directory, a
// cookie and an environment of their own. The demo doesn't read or change the user's configuration.
//
// The demo doesn't trust what the nodes report. It checks each step in the log that the app writes,
// and in the ownership record, which it reads like any NATS client. If a step is not seen, the demo
// ends and says what is missing.
//
// When Run returns, all processes and files of the demo are gone. On Linux the nodes end even if
// the demo itself is killed. The apps end with their nodes. An app also ends when its log was
// deleted.
package demo
