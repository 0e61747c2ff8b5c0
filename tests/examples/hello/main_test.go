package main

import (
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/managertest"
)

func TestFailoverAndTakeover(t *testing.T) {
	c := managertest.Start(t, manager.Options{Apps: apps})
	c.Await("hello", "node1@test")
	c.Kill("node1@test")
	c.Await("hello", "node2@test")
	c.Revive("node1@test")
	c.Await("hello", "node1@test")
}
