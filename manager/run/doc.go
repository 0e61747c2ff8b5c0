// Package run defines how a node runs an app, and has the runner for apps written in Go.
//
// A [Runner] starts instances of one app. Package osproc has the runner for commands of the
// operating system. [Go] is the runner for apps inside this process. Both follow the same rules:
//
//   - Start returns at once. Started is closed when the app is started. For a command this means
//     that exec succeeded. For Go it means that the Start callback and all start phases are done.
//     If Done closes without Started, the start has failed.
//   - Done is closed only when everything of the instance is confirmed gone, also after a failed
//     start. If a part can't be ended, Done stays open.
//   - Stop asks the instance to end, and kills it after the stop timeout. Kill ends it at once. Any
//     goroutine may call both at any time, also during the start and more than once. They never
//     block.
//
// If the node is killed, other packages end its apps: the warden process (package warden), the waiting
// processes of package osproc, and a timer of the kernel if the node hangs (package lastresort).
//
// An app in Go can't be killed from outside. After a kill its context is cancelled and it has
// [KillGrace] to return. Then Abort ends the whole process, because the node no longer has the
// right to run the app.
package run
