package machine

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"
)

// The function that StatusFunc returns must give the same status even after the state machine has
// moved on. With the race detector, the test also fails if that function shares memory with the
// machine.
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
