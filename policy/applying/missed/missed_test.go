package missed

import (
	"testing"

	"github.com/regent/regent/policy"
)

func TestWayBackIsNotAMissedApply(t *testing.T) {
	const key = "apps.web"
	uses := func(hash string) map[string]string { return map[string]string{key: hash} }
	applied := func() *policy.Files {
		f := &policy.Files{Hashes: uses("v2")}
		NoteApply(f, key, "v1", 10)
		return f
	}
	reloaded := func(hash string) *policy.Files {
		f := applied()
		f.Hashes = uses(hash)
		return f
	}
	for name, c := range map[string]struct {
		files    *policy.Files
		unloaded map[string]string
		outdated bool // the settings v1
	}{
		"the apply has not reached the node": {&policy.Files{Hashes: uses("v1")}, nil, true},
		"its new file is not loaded":         {&policy.Files{Hashes: uses("v1"), State: policy.FilesChanged}, uses("v1"), true},
		"its new file has an error":          {&policy.Files{Hashes: uses("v1"), State: policy.FilesBroken}, uses("v1"), true},
		"another app has gone back":          {&policy.Files{Hashes: uses("v1")}, map[string]string{"apps.db": "v1"}, true},
		"its old file is back":               {&policy.Files{Hashes: uses("v1")}, uses("v1"), false},
		"a reload goes back":                 {reloaded("v1"), uses("v2"), false},
		"a restart goes back":                {reloaded("v1"), nil, false},
		"a reload goes on":                   {reloaded("v3"), uses("v2"), true},
	} {
		t.Run(name, func(t *testing.T) {
			NoteReturns(c.files, c.unloaded, 20)
			KeepValid(c.files)
			away, old := applied(), &policy.Files{Hashes: uses("v1")}
			all := []*policy.Files{away, c.files}
			if got := Keys(old, all); len(got) > 0 != c.outdated {
				t.Errorf("a node with v1 has missed %v", got)
			}
			if got := Keys(away, all); got != nil {
				t.Errorf("the node with v2 has missed %v", got)
			}
			again := &policy.Files{Hashes: uses("v2")}
			if NoteApply(again, key, "v1", 30); Keys(old, append(all, again)) == nil {
				t.Error("a later apply does not replace v1")
			}
		})
	}
}
