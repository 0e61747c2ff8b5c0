package samehost

import (
	"os"
	"strconv"
	"strings"
	"testing"
)

func TestReleaseProgramPagesFreesMemory(t *testing.T) {
	resident := func() (kB int) {
		text, err := os.ReadFile("/proc/self/status")
		if err != nil {
			t.Fatal(err)
		}
		for _, field := range []string{"RssFile:", "RssShmem:"} { // a program on a tmpfs counts as shared memory
			_, after, _ := strings.Cut(string(text), field)
			n, err := strconv.Atoi(strings.Fields(after)[0])
			if err != nil {
				t.Fatal(err)
			}
			kB += n
		}
		return kB
	}
	before := resident()
	ReleaseProgramPages()
	if after := resident(); after >= before {
		t.Errorf("%d kB of files in memory, before %d", after, before)
	}
}
