package vm

import (
	"strings"
	"testing"
)

func TestCgroupsVersion2(t *testing.T) {
	if console := boot(t, "regent version && ls /modules && grep memory /sys/fs/cgroup/cgroup.controllers"); !strings.Contains(console, succeeded) {
		t.Error("the script has failed")
	}
}
