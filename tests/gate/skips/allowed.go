package main

// Which skips are no failure?

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// allowed has a regular expression for each line of the list.
type allowed []*regexp.Regexp

func (a allowed) has(s skip) bool {
	return slices.ContainsFunc(a, func(entry *regexp.Regexp) bool { return entry.MatchString(s.String()) })
}

func readAllowed(file string) (all allowed, _ error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		pattern, _, hasReason := strings.Cut(line, " # ")
		if !hasReason {
			return nil, fmt.Errorf("%s: %q needs a reason, behind a #", file, line)
		}
		entry, err := regexp.Compile(strings.TrimSpace(pattern))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		all = append(all, entry)
	}
	return all, nil
}
