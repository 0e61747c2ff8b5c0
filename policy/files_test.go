package policy

import "testing"

func TestWayBackIsNotAMissedApply(t *testing.T) {
	const key = "apps.web"
	uses := func(hash string) map[string]string { return map[string]string{key: hash} }
	applied := func() *Files {
		f := &Files{Hashes: uses("v2")}
		f.NoteApply(key, "v1", 10)
		return f
	}
	reloaded := func(hash string) *Files {
		f := applied()
		f.Hashes = uses(hash)
		return f
	}
	for name, c := range map[string]struct {
		files    *Files
		unloaded map[string]string
		outdated bool // the settings v1
	}{
		"the apply has not reached the node": {&Files{Hashes: uses("v1")}, nil, true},
		"its new file is not loaded":         {&Files{Hashes: uses("v1"), State: FilesChanged}, uses("v1"), true},
		"its new file has an error":          {&Files{Hashes: uses("v1"), State: FilesBroken}, uses("v1"), true},
		"another app has gone back":          {&Files{Hashes: uses("v1")}, map[string]string{"apps.db": "v1"}, true},
		"its old file is back":               {&Files{Hashes: uses("v1")}, uses("v1"), false},
		"a reload goes back":                 {reloaded("v1"), uses("v2"), false},
		"a restart goes back":                {reloaded("v1"), nil, false},
		"a reload goes on":                   {reloaded("v3"), uses("v2"), true},
	} {
		t.Run(name, func(t *testing.T) {
			c.files.NoteReturns(c.unloaded, 20)
			c.files.KeepValidReplaced()
			away, old := applied(), &Files{Hashes: uses("v1")}
			all := []*Files{away, c.files}
			if got := old.MissedApply(all); len(got) > 0 != c.outdated {
				t.Errorf("a node with v1 has missed %v", got)
			}
			if got := away.MissedApply(all); got != nil {
				t.Errorf("the node with v2 has missed %v", got)
			}
			again := &Files{Hashes: uses("v2")}
			if again.NoteApply(key, "v1", 30); old.MissedApply(append(all, again)) == nil {
				t.Error("a later apply does not replace v1")
			}
		})
	}
}
