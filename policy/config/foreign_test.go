package config

import (
	"strings"
	"testing"
)

func TestOtherFilesOfErlangAreNamed(t *testing.T) {
	const (
		app    = "%% generated\n{application, store,\n [{vsn, \"1.0\"}, {mod, {store_app, []}}]}.\n"
		vmArgs = "## Name of the node\n-sname store\n-setcookie secret\n+K true\n"
		elixir = "import Config\n\nconfig :store, port: String.to_integer(System.get_env(\"PORT\"))\n"
	)
	for _, c := range []struct{ name, text, want string }{
		{"store.app", app, ".app file"},
		{"src/store.app.src", app, ".app file"},
		{"cluster.yaml", app, ".app file"},
		{"config/vm.args", vmArgs, "vm.args file"},
		{"vm.args.src", "+K true\n", "vm.args file"},
		{"prod.args", vmArgs, "vm.args file"},
		{"runtime.exs", elixir, "Elixir script"},
		{"runtime.exs", "config :store, port: 80\n", "Elixir script"},
	} {
		_, err := Load(files{c.name: c.text}.read, c.name)
		if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "docs/erlang.md") || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
	if _, err := Load(files{"my.app": "apps: {web: {command: [web], nodes: [n@a]}}"}.read, "my.app"); err != nil {
		t.Errorf("a right file is refused for its name: %v", err)
	}
}
