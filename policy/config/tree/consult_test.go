package tree

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// dump is an Erlang program. It runs file:consult on each file named in the environment, and prints one
// line for each: "error", or the terms in a canonical form that Go can produce too.
const dump = `
dump(T) when is_atom(T) -> ["a(", chars(atom_to_list(T)), ")"];
dump(T) when is_integer(T) -> ["i", integer_to_list(T)];
dump(T) when is_float(T) -> B = <<T/float>>, ["f", [io_lib:format("~2.16.0b", [X]) || <<X>> <= B]];
dump(T) when is_binary(T) -> ["b(", chars(binary_to_list(T)), ")"];
dump(T) when is_bitstring(T) -> "bits";
dump(T) when is_tuple(T) -> ["{", [[dump(E), ","] || E <- tuple_to_list(T)], "}"];
dump(T) when is_map(T) ->
    ["#{", [[P, ","] || P <- lists:sort([lists:flatten([dump(K), "=>", dump(V)]) || {K, V} <- maps:to_list(T)])], "}"];
dump(T) when is_list(T) -> ["[", list(T), "]"];
dump(T) when is_function(T) -> {_, M} = erlang:fun_info(T, module), {_, N} = erlang:fun_info(T, name), {_, A} = erlang:fun_info(T, arity),
    ["F(", chars(io_lib:format("~ts:~ts/~p", [M, N, A])), ")"].
list([]) -> [];
list([H|T]) -> [dump(H), ",", list(T)];
list(T) -> ["|", dump(T)].
chars(S) -> [[integer_to_list(C), " "] || C <- lists:flatten(S)].
consult(F) ->
    case catch file:consult(F) of % it crashes on some characters
        {ok, Ts} -> io:put_chars([[[dump(T), "."] || T <- Ts], "\n"]);
        _ -> io:put_chars("error\n")
    end.
main(Fs) -> [consult(F) || F <- Fs].
`

// TestParserAgreesWithErlangFileConsult compares this package's parser with Erlang's file:consult.
func TestParserAgreesWithErlangFileConsult(t *testing.T) {
	if _, err := exec.LookPath("erl"); err != nil {
		t.Skip("SKIPPED: no erl on PATH: the comparison with file:consult needs Erlang/OTP")
	}
	sources := slices.Concat(seeds, refused)
	got := consult(t, sources)
	for i, src := range sources {
		want := "error"
		if terms, err := parse(src); err == nil {
			want = dumpAll(terms)
		}
		if got[i] != want {
			t.Errorf("source:\n%s\nfile:consult: %s\nParse:        %s", src, got[i], want)
		}
	}
	for i, line := range consult(t, stricter) {
		if line == "error" {
			t.Errorf("%s: file:consult refuses it too", stricter[i])
		}
	}
}

// consult runs file:consult on each source.
func consult(t *testing.T, sources []string) []string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "dump.erl"), []byte("-module(dump).\n-export([main/1]).\n"+dump), 0o600); err != nil {
		t.Fatal(err)
	}
	names := make([]string, len(sources))
	for i, src := range sources {
		names[i] = fmt.Sprintf("%q", filepath.Join(dir, fmt.Sprint(i)))
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), []byte(src), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	eval := fmt.Sprintf("{ok, M, B} = compile:file(dump, [binary]), {module, _} = code:load_binary(M, [], B), dump:main([%s]), halt().", strings.Join(names, ","))
	// On a busy machine, each thread of Erlang waits for a processor after each step. So it gets few threads that
	// don't spin, and no time limit but that of "go test".
	cmd := exec.CommandContext(t.Context(), "erl", "-noinput", "-eval", eval,
		"+S", "1:1", "+SDio", "1", "+sbwt", "none", "+sbwtdcpu", "none", "+sbwtdio", "none")
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	lines := strings.Split(string(bytes.TrimSuffix(out, []byte("\n"))), "\n")
	if err != nil || len(lines) != len(sources) {
		t.Fatalf("erl: %v, %d lines for %d sources:\n%s", err, len(lines), len(sources), out)
	}
	return lines
}

func dumpAll(terms []Value) string {
	var b strings.Builder
	for _, t := range terms {
		b.WriteString(dumpTerm(t) + ".")
	}
	return b.String()
}

func dumpTerm(t Value) string {
	switch t.Kind {
	case Atom:
		return "a(" + numbers([]rune(t.Text)) + ")"
	case Int:
		return "i" + t.Text
	case Float:
		return dumpFloat(t)
	case String:
		if t.binary {
			return "b(" + numbers([]byte(t.Raw)) + ")"
		}
	case Fun:
		return "F(" + numbers([]rune(strings.TrimPrefix(t.Text, "fun "))) + ")"
	case Map:
		return dumpMap(t)
	case Tuple:
		return "{" + dumpElems(t) + "}"
	case List, ImproperList:
		return "[" + dumpElems(t) + "]"
	}
	var b strings.Builder
	for _, r := range t.Text {
		fmt.Fprintf(&b, "i%d,", r)
	}
	return "[" + b.String() + "]"
}

func dumpElems(t Value) string {
	var b strings.Builder
	for i, e := range t.Items {
		if t.Kind == ImproperList && i == len(t.Items)-1 {
			return b.String() + "|" + dumpTerm(e)
		}
		b.WriteString(dumpTerm(e) + ",")
	}
	return b.String()
}

func dumpMap(t Value) string {
	last := map[string]string{}
	for _, p := range t.Pairs {
		last[dumpTerm(p.Key)] = dumpTerm(p.Value)
	}
	var pairs []string
	for _, k := range slices.Sorted(maps.Keys(last)) {
		pairs = append(pairs, k+"=>"+last[k]+",")
	}
	slices.Sort(pairs)
	return "#{" + strings.Join(pairs, "") + "}"
}

func dumpFloat(t Value) string {
	var f float64
	if _, err := fmt.Sscan(t.Text, &f); err != nil {
		return err.Error()
	}
	return fmt.Sprintf("f%016x", math.Float64bits(f))
}

func numbers[T rune | byte](chars []T) string {
	var b strings.Builder
	for _, c := range chars {
		fmt.Fprintf(&b, "%d ", c)
	}
	return b.String()
}
