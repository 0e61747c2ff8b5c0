package config

// Erlang people have more files than sys.config. Their syntax errors would not say what is wrong.

import "github.com/regent/regent/internal/lazy"

// foreignFile is a kind of file that is easily taken for regent's configuration.
type foreignFile struct {
	name, text *lazy.Regexp // either one tells the kind
	kind, hint string
}

var foreignFiles = []foreignFile{
	{
		lazy.Compile(`\.app(\.src)?$`), lazy.Compile(`(?m)^\s*\{\s*application\s*,`),
		"the .app file of an OTP application", "regent reads a sys.config or a YAML file. To run a release as an app, see docs/erlang.md",
	},
	{
		lazy.Compile(`(^|[/.])vm\.args(\.\w+)?$`), lazy.Compile(`(?m)^-(s?name|setcookie)[ \t]`),
		"a vm.args file with flags of the Erlang VM", "it stays in your release. To run that as an app, see docs/erlang.md",
	},
	{
		lazy.Compile(`\.exs$`), lazy.Compile(`(?m)^(import Config|use Mix\.Config|defmodule )`),
		"an Elixir script (.exs)", "regent does not run Elixir's settings. To run a release as an app, see docs/erlang.md",
	},
}

// nameForeignFile replaces the errors of one file, which begin at an index, if it is of another kind.
func (l *loader) nameForeignFile(name string, text []byte, first int) {
	if len(l.errors) == first || l.errors[first].File != name { // it may have included the wrong file
		return
	}
	for _, f := range foreignFiles {
		if f.name.MatchString(name) || f.text.Match(text) {
			l.errors = l.errors[:first]
			l.errorf(Position{File: name, Line: 1, Column: 1}, "this is %s, and no configuration of regent", f.kind).Hint = f.hint
			return
		}
	}
}
