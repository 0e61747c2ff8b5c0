package main

import (
	"github.com/spf13/cobra"

	"github.com/regent/regent/policy/access"
)

// newRoot lists all commands. To add a command:
//
//  1. Write a function with its help, its flags and its output. Copy the one that is most like it:
//     newTakeover (control.go) sends a request to a node, newApps (status.go) prints a part of the
//     status, and newBackup (backup.go) reads the store. They all connect with target.run and
//     print with printResult. Return errors: exit.go adds the command's name and the exit code.
//  2. Add the function to a section below.
//  3. If people without the cookie may use the command, add it to leastRole below.
//  4. Put it into the reference: go test ./cmd/regent -run TestReferenceIsCurrent -rewrite
//  5. If the command changes nothing, add it to harmless (guess.go).
//
// If the nodes must do something new, also add a verb. One service.Request then travels from the
// flags to the node:
//
//   - bus/service/request.go lists the verbs and their fields. docs/api.md and docs/schema describe them.
//   - The table "verbs" in policy/access says which role may use a verb.
//   - manager/requests.go carries the request out, or hands it to policy/machine.
//   - A refusal comes back as an error for errors.Is. requestError in exit.go chooses the exit code.
func newRoot() *cobra.Command {
	root := group(&cobra.Command{
		Use:   "regent",
		Short: "Run exactly one copy of a program on one of several machines",
		Long: `regent runs one copy of your program on one of several machines. If that machine
dies, another one takes over in seconds. There are never two copies.

On each machine you run a node. The nodes form a cluster, and your program is an app of that
cluster. To see how it works, run: regent demo

Do you know Erlang? regent brings Erlang's distributed applications to any program.`,
		Example: `  regent demo
  regent run scheduler -- ./scheduler
  regent node --sname node1@lxw --config node1.config --start myapp
  regent status --watch`,
		SilenceErrors: true,
		SilenceUsage:  true,
	})
	root.SetFlagErrorFunc(flagError)
	section := func(heading string, cmds ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: heading, Title: heading})
		for _, c := range cmds {
			c.GroupID = heading
			root.AddCommand(c)
		}
	}
	section("Run one command, without configuration:", newRun())
	section("Run a node:", newNode(), newErl(), newDemo())
	section("Control apps:", newStart(), newStop(), newRestart(), newTakeover(), newPermit(), newReset())
	section("Prepare for maintenance:", newDrain(), newUndrain(), newPause(), newResume(), newForget())
	section("See what happens:", newStatus(), newUI(), newTop(), newNodes(), newApps(), newWhy(), newPlan(), newEvents(), newLogs(), newNotify(), newVerify())
	section("Send messages:", newPing(), newRPC(), newSpawn(), newSend(), newRemsh(), newNet())
	section("Set up and maintain:", newDoctor(), newReport(), newConfig(), newReload(), newVoters(), newRecover(), newCookie(), newBackup(), newRestore(), newVersion())
	root.AddCommand(newDemoApp())
	addExitCodes(root)
	return root
}

// leastRole is the lowest role that may use a command. Commands that are not in this list need the
// cookie, or don't need a running cluster. The servers enforce the roles. This list only gives
// better errors.
var leastRole = map[string]access.Role{
	"status": access.Viewer,
	"ui":     access.Viewer, // actions and logs need access.Operator
	"top":    access.Viewer, // the same
	"nodes":  access.Viewer,
	"apps":   access.Viewer,
	"voters": access.Viewer, // a change needs access.Admin
	"why":    access.Viewer,
	"plan":   access.Viewer,
	"events": access.Viewer,
	"doctor": access.Viewer, // skips the checks that need the cookie
	"report": access.Viewer, // leaves out what the role may not read

	"logs":     access.Operator,
	"start":    access.Operator,
	"stop":     access.Operator,
	"takeover": access.Operator,
	"permit":   access.Operator,
	"reset":    access.Operator,
	"restart":  access.Operator,
	"drain":    access.Operator,
	"undrain":  access.Operator,
	"pause":    access.Operator,
	"resume":   access.Operator,

	"forget":         access.Admin,
	"verify":         access.Admin,
	"config show":    access.Admin,
	"reload":         access.Admin,
	"config apply":   access.Admin,
	"net allow":      access.Admin,
	"net connect":    access.Admin,
	"net disconnect": access.Admin,
}
