// Package guide reads the example with which a page of the manual opens, so that a test can follow it.
package guide

import (
	"regexp"
	"strings"
)

// Example has the blocks before the first subheading of a page.
type Example struct {
	Config string // the entries that the reader adds to the configuration
	Steps  []Step
}

// Step is a line that begins with a prompt, and the output that the page shows for it.
type Step struct{ Line, Output string }

var block = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")

// Opening returns the example in the text of a page.
func Opening(page string) (e Example) {
	top, _, _ := strings.Cut(page, "\n## ")
	for _, b := range block.FindAllStringSubmatch(top, -1) {
		if b[1] == "yaml" {
			e.Config = b[2]
		}
		for _, text := range strings.Split("\n"+b[2], "\n$ ")[1:] {
			line, output, _ := strings.Cut(text, "\n")
			e.Steps = append(e.Steps, Step{line, output})
		}
	}
	return e
}

// AddTo puts the example's entries into the sections "distributed" and "apps" of a configuration.
func (e Example) AddTo(config string) string {
	if e.Config == "" {
		return config
	}
	distributed, apps, _ := strings.Cut(e.Config, "apps:\n")
	if !strings.Contains(config, "distributed:\n") { // its apps name their own nodes
		config = "distributed:\n" + config
	}
	return strings.NewReplacer("distributed:\n", distributed, "apps:\n", "apps:\n"+apps).Replace(config)
}

// varies matches what differs from run to run: times, addresses, versions, durations, and who leads or answers.
var varies = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ][\d:.]+|\d+(\.\d+){2,}(:\d+)?|\b(\d+(\.\d+)? ?(ms|s|m))+\b|(leader|led by|seen by|quorum:) [\w@]+`)

// A PID follows the version in the table of nodes. In the table of apps, it stands between the epoch and the timeout.
var (
	pidOfNode = regexp.MustCompile(`# # \d+`)
	pidOfApp  = regexp.MustCompile(`( \d+) \d+ #`)
)

func masked(text string) string {
	text = strings.Join(strings.Fields(varies.ReplaceAllString(text, " # ")), " ")
	text = pidOfNode.ReplaceAllString(text, "# #")
	return pidOfApp.ReplaceAllString(text, "$1 # #")
}

// Shows reports whether a command has done what the page shows. There, "…" stands for any text.
// The command must fail if the page shows an error, and succeed otherwise.
func (s Step) Shows(output string, failed bool) bool {
	parts := strings.Split(s.Output, "…")
	for i, part := range parts {
		parts[i] = regexp.QuoteMeta(masked(part))
	}
	return failed == strings.Contains("\n"+s.Output, "\nregent: ") &&
		regexp.MustCompile("^"+strings.Join(parts, ".*")+"$").MatchString(masked(output))
}
