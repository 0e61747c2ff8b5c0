package machine

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"
)

// The result of StatusFunc is the same at any time, whatever the machine does meanwhile. With the race detector the
// test also fails if the two touch the same memory.
func TestStatusFuncIgnoresLaterChanges(t *testing.T) {
	for seed := range uint64(25) {
		w := newWorld(t, rand.New(rand.NewPCG(seed, 0)).IntN)
		for range turnsMax {
			if w.exit {
				break
			}
			p := w.m.StatusFunc()
			status := func() string {
				text, err := json.Marshal(p())
				return fmt.Sprint(string(text), err)
			}
			want, meanwhile := status(), make(chan string)
			go func() { meanwhile <- status() }()
			w.turn()
			for _, got := range []string{<-meanwhile, status()} {
				if got != want {
					t.Fatalf("seed %d: the status was\n%s\nand is now\n%s", seed, want, got)
				}
			}
		}
	}
}
