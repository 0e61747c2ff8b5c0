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
//     Its Use line names the arguments: see argumentsOf. For APP and NODE there, and for flags with these words, see names.go.
//     Its Annotations are reads(ROLE) or changes(ROLE); without them it needs the cookie, and changes something.
//  2. Add the function to a section below.
//  3. Generate the reference: go test ./cmd/regent -run TestReferenceIsCurrent -rewrite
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
dies, another one takes over in seconds. No second copy starts, even when the network is cut
in two. There are known exceptions, such as a virtual machine that was paused.
The manual lists them in docs/guarantee.md.

On each machine you run a node. The nodes form a cluster, and your program is an app of that
cluster. To see how it works, run: regent demo

Do you know Erlang? regent brings Erlang's distributed applications to any program.`,
		Example: `  regent demo
  regent run scheduler -- ./scheduler
  regent node --sname regent@a --config cluster.yaml --start myapp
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
	section("Control apps:", newStart(), newStop(), newRestart(), newTrigger(), newTakeover(), newRehearse(), newPermit(), newReset(), newAccept())
	section("Prepare for maintenance:", newDrain(), newUndrain(), newPause(), newResume(), newForget())
	section("See what happens:", newStatus(), newUI(), newTop(), newNodes(), newApps(), newWhy(), newPlan(), newEvents(), newLogs(), newNotify(), newVerify())
	section("Send messages:", newPing(), newRPC(), newSpawn(), newSend(), newRemsh(), newNet())
	section("Set up and maintain:", newInit(), newInvite(), newJoin(), newDoctor(), newReport(), newApply(), newConfig(), newReload(), newVoters(), newRecover(), newCookie(), newBackup(), newRestore(), newRelease(), newVersion())
	root.AddCommand(newDemoApp(), newShare())
	finish(root)
	return root
}

// finish makes cmd and its subcommands check their arguments. It also lets them return plain errors: such an
// error gets an exit code and the name of the command.
func finish(cmd *cobra.Command) {
	run := cmd.RunE
	cmd.Args = argumentsOf(cmd)
	useNames(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return withExitCode(title(cmd), run(cmd, args)) }
	for _, sub := range cmd.Commands() {
		finish(sub)
	}
}

// The annotations of a command.
const (
	leastRole  = "role"     // the lowest role that may use it. The servers enforce the roles; this only gives better errors
	isHarmless = "harmless" // it changes nothing
)

// onlyCookie is the least role of a command that needs the cookie, or no running cluster.
const onlyCookie access.Role = ""

func changes(least access.Role) map[string]string { return map[string]string{leastRole: string(least)} }

func reads(least access.Role) map[string]string {
	return map[string]string{leastRole: string(least), isHarmless: "yes"}
}

func harmless(cmd *cobra.Command) bool {
	return cmd.Annotations[isHarmless] != "" || cmd.Annotations[isGroup] != "" || cmd.Name() == "help"
}
