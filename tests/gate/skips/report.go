package main

// What does a contributor read about the tests that were left out?

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

var namesSuite = regexp.MustCompile(`make ([a-z-]+)$`)

func printReport(out io.Writer, skips []skip) {
	var slow int
	var suites, packages []string // one for each skip
	for _, s := range skips {
		suite := namesSuite.FindStringSubmatch(s.reason)
		switch {
		case strings.HasSuffix(s.reason, "SLOW=1"):
			slow++
		case suite != nil:
			suites = append(suites, suite[1])
		default:
			dir, _, _ := strings.Cut(s.test, ".")
			packages = append(packages, dir)
		}
	}
	if slow > 0 {
		fmt.Fprintf(out, "%5d slow tests. To run them: make test system SLOW=1\n", slow)
	}
	if len(suites) > 0 {
		fmt.Fprintf(out, "%5d tests of other suites. To run them: make %s\n", len(suites), distinct(suites))
	}
	if len(packages) > 0 {
		fmt.Fprintf(out, "%5d tests that need root, cgroups or another program, in: %s\n", len(packages), distinct(packages))
	}
	fmt.Fprintln(out)
	for _, s := range skips {
		fmt.Fprintln(out, s)
	}
}

func distinct(words []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(words))), " ")
}
