package manager_test

import (
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/tests/kit/kvtest"
)

// The adapters and runners must fit the interfaces of the core. Their packages do not import these
// interfaces, so the compiler checks them only here.
var (
	_ agent.Store = (*kv.Store)(nil)

	_ run.Runner = (*osproc.Runner)(nil)
	_ run.Runner = run.Go{}

	_ osproc.Groups = (*samehost.Groups)(nil)
)

// The conformance suite and the node must need the same methods of a store.
var (
	_ kvtest.Store = agent.Store(nil)
	_ agent.Store  = kvtest.Store(nil)
)
