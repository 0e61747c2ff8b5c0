package scenario

import (
	"fmt"
	"strings"

	"github.com/regent/regent/policy/machine"
)

// Term returns the refusal of a call as an Erlang term. The reason of a failed start is only one
// word. If the start failed on another node, the term also names that node: {error,boom} on the
// node itself, {error,{n1,boom}} on nodes that waited for it.
func Term(r *machine.Refusal, app, word string) string {
	atom := atoms[string(r.Kind)]
	switch {
	case r.Kind == machine.RefuseFailed:
		return "{error," + failure(r.Reason) + "}"
	case r.Kind == machine.RefuseBadType:
		return fmt.Sprintf("{error,{invalid_restart_type,%s}}", word)
	case atom == "":
		return fmt.Sprintf("{error,%q}", r.Kind)
	}
	return fmt.Sprintf("{error,{%s,%s}}", atom, app)
}

// atoms maps regent's refusals to Erlang's error atoms.
var atoms = map[string]string{
	"unknown app": "not_loaded", "not loaded": "not_loaded", "already started": "already_started", "not started": "not_started",
	"distribution mismatch":   "distribution_mismatch",
	"not running distributed": "not_running_distributed", "already running locally": "already_running_locally",
}

// Boom is the error reason that a scenario's app returns when its start fails.
const Boom = "boom"

func failure(reason string) string {
	before, _, found := strings.Cut(reason, "@")
	switch {
	case !strings.Contains(reason, Boom):
		return fmt.Sprintf("%q", reason)
	case found:
		return fmt.Sprintf("{%s,%s}", before, Boom)
	}
	return Boom
}
