// Command stagehand has the helper programs of the chaos tests. The first argument selects one:
//
//	app SOCKET     an app with a child process; both report who they are and when
//	               they began, and then again and again that they execute
//	recorder SOCKET
//	               runs outside all namespaces; it holds a descriptor of each app
//	               process and writes down when the process begins and is gone
//	init           the first process of a host; everything on the host ends with it
//	hold           keeps the namespaces in which it was started
//	disk IMAGE DIR mounts a file system, and thaws it when the test has ended
//	cgroup DIR     makes a cgroup, and removes it when the test has ended
//	leak           takes more and more memory
//
// It works only on Linux.
package main
