package main

import (
	"fmt"
	"testing"
)

// The names are those of the voters and of their data directories, so they must never change.
func TestNodesOfPeers(t *testing.T) {
	peers, err := parsePeers([]string{"Web1", " b.example.org:5000", "[fd00::1]:5001", "fd00::2", "10.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	c, err := peersConfig(peers)
	if err != nil {
		t.Fatal(err)
	}
	const want = "[peer4222@Web1 peer5000@b-example-org peer5001@fd00--1 peer4222@fd00--2 peer4222@10-0-0-1]"
	if got := fmt.Sprint(c.Servers); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
