package samehost

import (
	"errors"
	"time"
)

// ErrDiskHangs means that a write to the data directory did not finish in time.
var ErrDiskHangs = errors.New("the disk of the data directory does not answer")

// RemovalMax is how long the end of an instance waits for each write that only tidies up.
const RemovalMax = 2 * time.Second

// AwaitDisk returns the result of write(), or ErrDiskHangs after the limit. The write then continues in
// the background. So a node whose disk hangs can still pass a crashed app on to another node.
func AwaitDisk(limit time.Duration, write func() error) error {
	result := make(chan error, 1)
	go func() { result <- write() }()
	select {
	case err := <-result:
		return err
	case <-time.After(limit):
		return ErrDiskHangs
	}
}
