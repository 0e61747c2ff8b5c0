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
//   - bus/service/request.go lists the verbs and their fields. docs/nats.md and docs/schema describe them.
//   - The table "verbs" in policy/access says which role may use a verb.
//   - manager/requests.go carries the request out, or hands it to policy/machine.
//   - A refusal comes back as an error for errors.Is. remote.RequestError chooses the exit code.
func newRoot() *cobra.Command {
	root := group(&cobra.Command{
		Use:   "regent",
		Short: "Run exactly one instance of a program on one of several machines",
		Long: `regent runs one instance of your program on one of several machines. If that machine
dies, another one takes over in seconds. No second instance starts, even when the network is cut
in two. There are known exceptions, such as a virtual machine that was suspended.
The manual lists them in docs/guarantee.md.

On each machine you run a node. The nodes form a cluster, and your program is an app of that
cluster. One file describes the machines and the apps. To see how it works, run: regent demo`,
		Example: `  regent status
  regent why web
  regent apply cluster.yaml
  regent drain regent@a
  regent init cluster.yaml
  regent run scheduler -- ./scheduler`,
		SilenceErrors: true,
		SilenceUsage:  true,
	})
	root.SetFlagErrorFunc(flagError)
	section(root, "See what happens:", newStatus(), newWhy(), newLogs(), newEvents(), newUI(), newTop(), newNodes(), newApps(), newPlan())
	section(root, "Control apps:", newApply(), newStart(), newStop(), newRestart(), newTakeover(), newTrigger(), newRehearse(), newPermit())
	section(root, "Maintain the machines:", newDrain(), newUndrain(), newPause(), newResume(), newVoters(), newForget(), newRelease(), newBackup())
	section(root, troubleshoot, newDoctor(), newReset(), newAccept(), newAside(), newRecover(), newRestore(), newVerify(), newReport(), newVersion())
	section(root, setUp, newDemo(), newInit(), newInvite(), newJoin(), newNotify(), newConfig(), newCookie())
	section(root, "Without a configuration file:", newRun())
	section(root, forExperts, newNode(), newReload())
	section(root, "Erlang and messages:", newErl(), newPing(), newRPC(), newSpawn(), newSend(), newRemsh(), newNet())
	root.SetCompletionCommandGroupID(setUp)
	root.SetHelpCommandGroupID(troubleshoot)
	root.AddCommand(newDemoApp(), newShare())
	finish(root)
	return root
}

// The headings of the help that are needed in several places.
const (
	setUp        = "Set up:"
	troubleshoot = "Troubleshoot:"
	forExperts   = "For experts:"
)

// The help lists commands in the order in which people need them, not by name.
func init() { cobra.EnableCommandSorting = false }

// section adds commands under a heading of the parent's help.
func section(parent *cobra.Command, heading string, cmds ...*cobra.Command) {
	parent.AddGroup(&cobra.Group{ID: heading, Title: heading})
	for _, c := range cmds {
		c.GroupID = heading
		parent.AddCommand(c)
	}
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
