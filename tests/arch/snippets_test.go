package arch

import (
	"io/fs"
	"regexp"
	"strings"
	"testing"

	"github.com/regent/regent/policy/config"
)

// notConfiguration marks the next Erlang or YAML block in a document as not being a configuration.
const notConfiguration = "<!-- not a configuration -->"

// block matches a fenced block with its language, and the line before it.
var block = regexp.MustCompile("(?m)(?:^(.*)\n)?^ *```([a-z]*)\n((?s:.*?))^ *```$")

var looksLikeConfig = regexp.MustCompile(`(?m)^ *(apps|distributed):`)

// TestConfigsInDocsLoadWithoutWarnings checks that every configuration in the documents loads without a warning. Blocks
// with commands or output have no language. Go code must also be in an example that is compiled.
func TestConfigsInDocsLoadWithoutWarnings(t *testing.T) {
	loaded := 0
	if err := walk(".md", func(name string, src []byte) error {
		for _, m := range block.FindAllStringSubmatch(string(src), -1) {
			before, language, text := m[1], m[2], m[3]
			if language == "" && looksLikeConfig.MatchString(text) {
				language = "yaml"
			}
			switch language {
			case "", "mermaid", "ini", "haproxy": // ini is for systemd; tests/integration runs the block for HAProxy
			case "erlang", "yaml":
				if strings.TrimSpace(before) == notConfiguration {
					continue
				}
				loads(t, name, withMachines(text))
				loaded++
			case "go":
				if !inExample(t, text) {
					t.Errorf("%s: no example has this code:\n%s", name, text)
				}
			default:
				t.Errorf("%s: nothing tests a block of %s", name, language)
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if loaded < 5 {
		t.Errorf("found only %d configurations: the test looks for the wrong thing", loaded)
	}
}

var namesMachines = regexp.MustCompile(`(?m)^ *(servers|hosts):`)

// withMachines completes a block whose apps the reader adds to the file of docs/install.md.
func withMachines(text string) string {
	if !strings.Contains(text, "nodes: all") || namesMachines.MatchString(text) {
		return text
	}
	indent := text[:len(text)-len(strings.TrimLeft(text, " "))]
	return text + indent + "servers: [regent@a, regent@b, regent@c]\n"
}

func inExample(t *testing.T, code string) (found bool) {
	words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	if err := walk(".go", func(name string, src []byte) error {
		isExample := strings.HasSuffix(name, "example_test.go") || strings.Contains(name, "examples/") || strings.HasPrefix(name, "tests/internal/ticker/")
		found = found || isExample && strings.Contains(words(string(src)), words(code))
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return found
}

// TestExampleConfigsLoadWithoutWarnings checks that every configuration in examples loads without a warning.
func TestExampleConfigsLoadWithoutWarnings(t *testing.T) {
	loaded := 0
	for _, suffix := range []string{".config", ".yaml"} {
		if err := walk(suffix, func(name string, src []byte) error {
			if strings.HasPrefix(name, "examples/") && name != "examples/run/deployment.yaml" { // that file is for Kubernetes
				loads(t, name, string(src))
				loaded++
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	if loaded < 5 {
		t.Errorf("found only %d configurations: the test looks for the wrong thing", loaded)
	}
}

// loads fails the test if a text is not a correct configuration. The name of the file does not
// matter for its syntax.
func loads(t *testing.T, where, text string) {
	t.Helper()
	read := func(file string) ([]byte, error) {
		if file != where {
			return nil, fs.ErrNotExist
		}
		return []byte(text), nil
	}
	c, err := config.Load(read, where)
	if err != nil {
		t.Errorf("%s shows a configuration that does not load:\n%s%v", where, text, err)
		return
	}
	for _, w := range c.WarningsAndRefusals() {
		t.Errorf("%s shows a configuration with a warning: %v (%s)", where, w, w.Hint)
	}
}
