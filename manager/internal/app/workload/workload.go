// Package workload says what an app consists of: a body, the resources that the body needs, and checks.
//
// Could this node start the app? The boot, a standby, a reload, a restart and "regent doctor" all ask
// [Workload.Problems]. A new kind of app goes into body.go, and a new resource into resource.go.
package workload

import (
	"fmt"
	"runtime"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// Definition is what a node knows about an app.
type Definition struct {
	config.App

	Config    *config.Config         // has the app's group
	InGo      func() run.Application // nil: the node's program has not registered the app
	GroupInGo bool                   // the node's program has registered a member of the app's group
	NodeRun   policy.Nonce           // empty: this process is no running node
	Runs      bool                   // the app runs on this node, so its mounts are there

	MountTable func() []procinfo.Mount // shared by the looks at many apps; may be nil
	UserDirs   *UserDirs               // shared by all looks of a node; may be nil
	Depth      Depth                   // of a look for state
	IsNew      bool                    // "regent apply" is about to start the app for the first time

	Hurry   bool // somebody waits for Problems, so a slow daemon counts as a problem
	Routine bool // the node repeats this look by itself, so costly answers of the last minute may be used again

	NodeDir     string   // the node's data directory; may be empty
	SecretFiles []string // further files of the node that no copy may include
}

// Workload is an app, divided into its parts.
type Workload struct {
	def       Definition
	body      body
	resources []Resource // taken in this order, and released in reverse
	checks    checks
}

// Of describes an app. It does not look at the machine.
func Of(d Definition) Workload {
	w := Workload{def: d, body: bodyOf(d), checks: checks{d}}
	for _, kind := range resourceKinds {
		w.resources = append(w.resources, kind(d)...)
	}
	return w
}

// Problems returns why the app could not start on this machine now. It blocks if a disk hangs.
func (w Workload) Problems() Problems {
	all := append(w.def.unlessOnDisks(w.body.problems()), w.freezeProblems()...)
	for _, r := range w.resources {
		all = append(all, r.Problems()...)
	}
	return append(all, w.checks.problems()...)
}

// Refusal returns an error if this node can never run the app as it is defined.
func (w Workload) Refusal() error {
	if err := w.body.refusal(); err != nil {
		return err
	}
	for _, r := range w.resources {
		if err := r.Refusal(); err != nil {
			return fmt.Errorf("app %s: %w", w.def.Name, err)
		}
	}
	if w.def.Limits != (policy.Limits{}) && runtime.GOOS != "linux" {
		return fmt.Errorf("app %s has limits, which work only on Linux. Remove them", w.def.Name)
	}
	if _, ok := w.body.(inGo); ok && w.def.AsksForFreeze() {
		return fmt.Errorf("app %s is written in Go, so it can't be frozen. Remove its key freeze", w.def.Name)
	}
	if _, ok := w.body.(inGo); ok && w.def.AsksForCopyPause() {
		return fmt.Errorf("app %s is written in Go, so it can't be paused. Remove its key copy_pause", w.def.Name)
	}
	return nil
}

// Defined reports whether the node has anything to run or to hold for the app.
func (w Workload) Defined() bool { return w.def.HasWork() || w.def.InGo != nil }

// HasProcesses reports whether the body runs outside the node's process. Its start then writes into the data directory.
func (w Workload) HasProcesses() bool {
	switch w.body.(type) {
	case inGo, none:
		return false
	}
	return true
}

// Escape names the program to which the app hands work that regent can't stop. It is empty for most apps.
func (w Workload) Escape() config.Escape {
	if _, ok := w.body.(command); ok {
		return w.def.Escape()
	}
	return ""
}
