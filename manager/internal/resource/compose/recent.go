package compose

// Which answers may a routine look use again? Each costs the run of a program, and they hardly ever change.

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
)

// recentMax is how long an answer holds. A standby looks every 10 s, and must notice any change within a minute.
const recentMax = 42 * time.Second

// Routine returns the project for a look that the node repeats by itself. Such a look may use answers that are up to
// recentMax old. So it is not for a start, a stop, or a person's command.
func (p App) Routine() App {
	p.spec.routine = true
	return p
}

// recent has the last answer to each question.
type recent[T any] struct {
	mu      sync.Mutex
	answers map[string]*answer[T]
}

type answer[T any] struct {
	asked time.Time
	done  chan struct{} // closed when value and err are set
	value T
	err   error
}

// get calls ask(), unless a routine look can use the last answer. An error is never used again.
// Each call of ask() replaces the answer, so a routine look does not contradict what a command has just found.
func (r *recent[T]) get(ctx context.Context, question string, routine bool, ask func() (T, error)) (T, error) {
	a, isNew := r.entry(question, routine)
	if !isNew {
		if async.Receive(ctx, a.done) && a.err == nil {
			return a.value, nil
		}
		a, _ = r.entry(question, false)
	}
	defer close(a.done)
	a.value, a.err = ask()
	return a.value, a.err
}

// entry returns an answer that may still be under way. The caller must complete a new one.
func (r *recent[T]) entry(question string, reuse bool) (_ *answer[T], isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.answers, func(_ string, a *answer[T]) bool { return time.Since(a.asked) >= recentMax })
	if a := r.answers[question]; a != nil && reuse {
		return a, false
	}
	if r.answers == nil {
		r.answers = map[string]*answer[T]{}
	}
	r.answers[question] = &answer[T]{asked: time.Now(), done: make(chan struct{})}
	return r.answers[question], true
}

// question changes with the environment and the main files. Only compose knows the other files, such as those of include.
func (m Model) question() string {
	hash := sha256.New()
	_, _ = fmt.Fprintf(hash, "%q%q", m.Env, m.fileFlags())
	for _, file := range slices.Concat(m.files(), m.envFiles()) {
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
			_, _ = fmt.Fprintf(hash, "%q%x", file, sha256.Sum256(smallContent(file, info)))
		}
	}
	return string(hash.Sum(nil))
}
