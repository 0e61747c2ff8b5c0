package service

import "testing"

func TestWhatAStartWouldWaitFor(t *testing.T) {
	docker, helper := []string{"docker.service"}, []string{"helper.service"}
	for _, c := range []struct {
		name        string
		web, helper Ties
		waits       bool
	}{
		{"it is unrelated", Ties{}, Ties{}, false},
		{"it is needed", Ties{Needs: docker}, Ties{}, true},
		{"it comes first", Ties{After: docker}, Ties{}, true},
		{"it is only wanted", Ties{Wants: docker}, Ties{}, false},
		{"a needed unit waits for it", Ties{Needs: helper}, Ties{After: docker}, true},
		{"a wanted unit that comes first waits for it", Ties{Wants: helper, After: helper}, Ties{After: docker}, true},
		{"that unit has started already", Ties{Needs: helper}, Ties{After: docker, IsActive: true}, false},
		{"nobody starts that unit", Ties{After: helper}, Ties{After: docker}, false},
		{"the unit's own job", Ties{Needs: helper}, Ties{Needs: []string{"web.service"}}, false},
	} {
		ties := map[string]Ties{"web.service": c.web, "helper.service": c.helper}
		got := AwaitedUnit("web.service", []string{"web.service", "docker.service"}, func(unit string) Ties { return ties[unit] })
		if want := map[bool]string{true: "docker.service"}[c.waits]; got != want {
			t.Errorf("%s: got %q, want %q", c.name, got, want)
		}
	}
}

func TestWhichPathsAMountChanges(t *testing.T) {
	for path, want := range map[string]bool{"/srv/nfs": true, "/srv/nfs/site": true, "/srv": true, "/srv/nfs2": false, "/srv/n": false, "/": false} {
		if got := ChangesPath("/srv/nfs", path); got != want {
			t.Errorf("%s: got %v", path, got)
		}
	}
}
