package voters

import (
	"math"
	"testing"
)

func TestDamagedRosterIsRecognised(t *testing.T) {
	sound := func() Roster {
		r := Guess([]Seat{{"a@a", "a.example:1", "a.example:2"}, {"b@b", "[fe80::1]:1", "[::1]:2"}, {"c@c", "10.0.0.3:1", "10.0.0.3:65535"}})
		r.ID, r.Serial = "one", 7
		return r
	}
	later := sound()
	if later.Serial, later.Era = 5000, 2; later.Check() != nil || sound().Rejects(later) || Guess(later.Seats).Rejects(later) {
		t.Fatalf("a sound roster counts as damaged: %v", later.Check())
	}
	for name, damage := range map[string]func(*Roster){
		"no host":         func(r *Roster) { r.Seats[0].Client = ":1" },
		"no port":         func(r *Roster) { r.Seats[0].Cluster = "a:x" },
		"port 0":          func(r *Roster) { r.Seats[0].Cluster = "a:0" },
		"high port":       func(r *Roster) { r.Seats[0].Cluster = "a:65536" },
		"two hosts":       func(r *Roster) { r.Seats[0].Client = "a,b:1" },
		"address twice":   func(r *Roster) { r.Seats[0].Cluster = r.Seats[1].Cluster },
		"voter twice":     func(r *Roster) { r.Voters[0] = r.Voters[1] },
		"highest serial":  func(r *Roster) { r.Serial = math.MaxInt64 },
		"last serial":     func(r *Roster) { r.Serial = countMax },
		"negative serial": func(r *Roster) { r.Serial = -1 },
		"highest era":     func(r *Roster) { r.Era = math.MaxInt64 },
		"last era":        func(r *Roster) { r.Era = countMax },
		"other id":        func(r *Roster) { r.ID = "two" },
	} {
		r := sound()
		if damage(&r); r.Check() == nil && !sound().Rejects(r) {
			t.Errorf("%s: the damage is not recognised", name)
		}
	}
}
