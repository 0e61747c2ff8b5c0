//go:build linux

package install

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
)

// printedRecipe is a section of a page.
type printedRecipe struct {
	first, later []typed // the commands above and below the block of the app
	config       string
	app          string // the first one in the block
	every, loss  time.Duration
	steps        map[string][]typed // the commands below each subheading
}

// typed has the lines below a comment such as "# on b and c".
type typed struct{ where, script string }

var (
	recipeBlock = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")
	recipeApp   = regexp.MustCompile(`(?s)^apps:\n  ([\w-]+):.*?copy_every: (\w+)`)
	recipeLoss  = regexp.MustCompile(`\*\*A lost machine costs\*\* [^.]*last (\d+) seconds`)
	recipeWhere = regexp.MustCompile(`^(all machines|[abc]|b and c)$`)
	recipeSwap  = regexp.MustCompile("`([^`]+)` in place of `([^`]+)`")
)

func isDebian12() bool {
	version, _ := os.ReadFile(filepath.Join(*root, "etc/debian_version")) // other systems take the main text
	return strings.HasPrefix(string(version), "12.")
}

// printedRecipes reads the recipes for the system of the machines. Each case is the beginning of a further sentence to follow, such as "For Valkey".
func printedRecipes(t *testing.T, cases ...string) map[string]printedRecipe {
	sections := strings.Split(read(t, "docs/recipes.md"), "\n## ")[1:]
	for section := range strings.SplitSeq(read(t, "docs/erlang.md"), "\n## ") {
		if recipeLoss.MatchString(section) {
			sections = append(sections, section)
		}
	}
	return parseRecipes(t, sections, cases...)
}

func parseRecipes(t *testing.T, sections []string, cases ...string) map[string]printedRecipe {
	if isDebian12() {
		cases = append(cases, "On Debian 12")
	}
	recipes := map[string]printedRecipe{}
	for _, section := range sections {
		heading, text, _ := strings.Cut(section, "\n")
		parts := strings.Split(text, "\n### ")
		general := swapsIn(parts[0], cases)
		for i, part := range parts {
			parts[i] = strings.NewReplacer(append(swapsIn(part, cases), general...)...).Replace(part)
		}
		recipes[heading] = parseRecipe(t, heading, parts[0], parts[1:])
	}
	return recipes
}

// swapsIn returns the pairs of old and new words from a sentence such as "On Debian 12, write `15` in place of `17`".
func swapsIn(text string, cases []string) (pairs []string) {
	for _, each := range cases {
		_, rest, _ := strings.Cut(text, each+", write ")
		line, _, _ := strings.Cut(rest, "\n")
		for _, found := range recipeSwap.FindAllStringSubmatch(line, -1) {
			pairs = append(pairs, found[2], found[1])
		}
	}
	return pairs
}

func parseRecipe(t *testing.T, heading, text string, subsections []string) (r printedRecipe) {
	r.steps = parseSteps(t, subsections)
	for _, b := range recipeBlock.FindAllStringSubmatch(text, -1) {
		switch {
		case b[1] == "yaml" && r.config == "":
			r.config = b[2]
		case b[1] != "" || !strings.HasPrefix(b[2], "# on "):
			t.Fatalf("%s: this block is not the app's, and does not begin with a line such as \"# on a\":\n%s", heading, b[2])
		case r.config == "":
			r.first = append(r.first, parseTyped(t, b[2])...)
		default:
			r.later = append(r.later, parseTyped(t, b[2])...)
		}
	}
	app, loss := recipeApp.FindStringSubmatch(r.config), recipeLoss.FindStringSubmatch(text)
	if app == nil || loss == nil {
		t.Fatalf("%s: the recipe must match %s and %s", heading, recipeApp, recipeLoss)
	}
	var errs [2]error
	r.app = app[1]
	r.every, errs[0] = time.ParseDuration(app[2])
	r.loss, errs[1] = time.ParseDuration(loss[1] + "s")
	rig.Check(t, errs[:]...)
	return r
}

func parseSteps(t *testing.T, sections []string) map[string][]typed {
	steps := map[string][]typed{}
	for _, section := range sections {
		heading, text, _ := strings.Cut(section, "\n")
		for _, b := range recipeBlock.FindAllStringSubmatch(text, -1) {
			steps[heading] = append(steps[heading], parseTyped(t, b[2])...)
		}
	}
	return steps
}

func parseTyped(t *testing.T, block string) (all []typed) {
	for _, part := range strings.Split("\n"+block, "\n# on ")[1:] {
		where, script, _ := strings.Cut(part, "\n")
		if !recipeWhere.MatchString(where) {
			t.Fatalf("%q must match %s", where, recipeWhere)
		}
		all = append(all, typed{where, script})
	}
	return all
}
