package run

import (
	"errors"
	"fmt"
	"runtime/debug"
)

// errGoexit is the result of a callback that called runtime.Goexit.
var errGoexit = errors.New("callback ended its goroutine (runtime.Goexit)")

// call runs one callback in a new goroutine and turns a panic or a Goexit into an error. So neither
// can stop the node or the goroutine that manages the instance.
func call(name string, f func() error) error { return <-callAsync(name, f) }

// callAsync is like call, but does not wait. The channel gets exactly one result.
func callAsync(name string, f func() error) <-chan error {
	result := make(chan error, 1)
	go func() {
		err := errGoexit
		defer func() {
			if r := recover(); r != nil {
				err = fmt.Errorf("%s: panic: %v\n%s", name, r, debug.Stack())
			}
			result <- err
		}()
		err = f()
	}()
	return result
}
