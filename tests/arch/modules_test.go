package arch

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Tools belong into the module tests/internal/tools.
func TestAnImportingProgramDependsOnNoTool(t *testing.T) {
	dir := t.TempDir()
	here, _ := filepath.Abs(root)
	for name, text := range map[string]string{
		"go.mod": "module user\ngo 1.26.0\nrequire " + module + " v0.0.0\nreplace " + module + " => " + here + "\n",
		"go.sum": read(t, "go.sum"),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	graph, err := exec.Command("go", "-C", dir, "mod", "graph").CombinedOutput()
	if err != nil || !strings.Contains(string(graph), "nats-server") {
		t.Fatalf("go mod graph: %v\n%s", err, graph)
	}
	for edge := range strings.Lines(string(graph) + read(t, "go.mod")) {
		if strings.Contains(edge, "chromedp") || strings.Contains(edge, "honnef.co") || strings.HasPrefix(edge, "tool ") {
			t.Errorf("the module graph has: %s", edge)
		}
	}
}
