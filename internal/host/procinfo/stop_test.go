package procinfo

import (
	"slices"
	"testing"
)

func TestStopTargets(t *testing.T) {
	const node, root, shop = 5, 0, 1000
	script := Member{PID: 10, Parent: node, Group: 10, User: root, Name: "sh"}
	su := Member{PID: 11, Parent: 10, Group: 10, User: root, Name: "su"}
	for name, c := range map[string]struct {
		others          []Member
		targets, groups []int
	}{
		"a plain command": {nil, []int{-10}, []int{10}},
		"a worker in its own group is left to its master": {
			[]Member{{11, 10, 11, shop, "postgres"}}, []int{-10}, []int{10}},
		"a daemon of the same user": {
			[]Member{{11, 1, 11, root, "ssh-agent"}}, []int{-10}, []int{10}},
		"su without a child yet": {
			[]Member{su}, []int{-10}, []int{10}},
		"su -c": {
			[]Member{su, {12, 11, 12, shop, "sh"}, {13, 12, 12, shop, "cat"}, {14, 12, 14, shop, "worker"}}, []int{10, -12}, []int{10, 12}},
		"runuser -u keeps the group": {
			[]Member{{11, 10, 10, root, "runuser"}, {12, 11, 10, shop, "shop"}}, []int{10, 12}, []int{10}},
		"su in su": {
			[]Member{su, {12, 11, 12, root, "su"}, {13, 12, 13, shop, "shop"}}, []int{10, -13}, []int{10, 12, 13}},
		"a daemon whose su has ended": {
			[]Member{{12, 1, 12, shop, "shop"}}, []int{-10, -12}, []int{10, 12}},
		"never all processes": {
			[]Member{{12, 1, 1, shop, "shop"}, {13, 1, 0, shop, "shop"}}, []int{-10}, []int{10}},
	} {
		targets, groups := StopTargets(append([]Member{script}, c.others...), script.Group, root)
		if !slices.Equal(targets, c.targets) || !slices.Equal(groups, c.groups) {
			t.Errorf("%s: got %v and %v, want %v and %v", name, targets, groups, c.targets, c.groups)
		}
	}
}
