package main

import "testing"

func TestAReceiverKeepsTheNameThatReleasesGaveIt(t *testing.T) {
	f := notifyFlags{webhook: "https://chat.example/hook"}
	if err := f.chooseEvents(); err != nil || f.defaultName(nil) != "1db9dc0298337c86" {
		t.Error(f.defaultName(nil), err)
	}
}
