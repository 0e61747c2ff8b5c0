package samehost

import "testing"

func TestZombieIsGoneWithItsLastThread(t *testing.T) {
	for p, gone := range map[Process]bool{
		{State: 'S', Threads: 1}: false,
		{State: 'R', Threads: 2}: false,
		{State: 'Z', Threads: 1}: true,
		{State: 'X', Threads: 0}: true,
		{State: 'Z', Threads: 3}: false,
	} {
		if p.Gone() != gone {
			t.Errorf("%+v: got %t", p, p.Gone())
		}
	}
}
