package tree

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// TestGolden parses each input; the expected output is each term, or the error.
func TestGolden(t *testing.T) {
	datadriven.Walk(t, "testdata/golden", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			input := d.Input
			for _, arg := range d.CmdArgs {
				switch arg.Key {
				case "unquote": // the input uses Go escapes, to express control characters and invalid UTF-8
					if _, err := fmt.Sscanf(`"`+d.Input+`"`, "%q", &input); err != nil {
						d.Fatalf(t, "unquote: %v", err)
					}
				default:
					d.Fatalf(t, "unknown argument %s", arg.Key)
				}
			}
			return golden(input)
		})
	})
}

func parse(src string) ([]Value, *Error) {
	terms, _, err := ParseErlang("a", []byte(src))
	return terms, err
}

func golden(input string) string {
	terms, err := parse(input)
	if err != nil {
		return err.lineColumn() + ": " + err.Message + "\n"
	}
	var b strings.Builder
	for _, term := range terms {
		fmt.Fprintln(&b, term.At.lineColumn(), show(term))
	}
	return b.String()
}

// show prints a term with the kind of each scalar.
func show(v Value) string {
	var items []string
	for _, item := range v.Items {
		items = append(items, show(item))
	}
	for _, p := range v.Pairs {
		items = append(items, show(p.Key), show(p.Value))
	}
	switch last := len(items) - 1; {
	case v.binary:
		return fmt.Sprintf("binary %q", v.Raw)
	case v.Kind == ImproperList:
		return "[" + strings.Join(items[:last], ", ") + " | " + items[last] + "]"
	case v.Kind >= List:
		return fmt.Sprintf(map[Kind]string{List: "[%s]", Tuple: "{%s}", Map: "#{%s}"}[v.Kind], strings.Join(items, ", "))
	}
	names := map[Kind]string{Atom: "atom", Int: "integer", Float: "float", String: "string", Fun: "fun"}
	return fmt.Sprintf("%s %q", names[v.Kind], strings.TrimPrefix(v.Text, "fun "))
}

func TestPositionCountsCharacters(t *testing.T) {
	terms, end, err := ParseErlang("a", []byte("{\"äöü→\",\n 'ß', x}."))
	if err != nil {
		t.Fatal(err)
	}
	items := terms[0].Items
	if got, want := fmt.Sprint(items[1].At, items[2].At, end), "a:2:2 a:2:7 a:2:10"; got != want {
		t.Errorf("positions %s, want %s", got, want)
	}
}

func TestDepthLimit(t *testing.T) {
	for _, open := range []string{"[", "{", "#{a=>", "(", "[a|", "<<("} {
		_, err := parse(strings.Repeat(open, 1_000_000))
		if err == nil {
			t.Errorf("%s: no error", open)
		}
	}
	deep := strings.Repeat("[", maxErlangDepth) + strings.Repeat("]", maxErlangDepth) + "."
	if _, err := parse(deep); err != nil {
		t.Errorf("%d deep: %v", maxErlangDepth, err)
	}
	_, err := parse("[" + deep)
	if want := fmt.Sprintf("a:1:%d: nested more than %d deep", maxErlangDepth+1, maxErlangDepth); err == nil || err.Error() != want {
		t.Errorf("%d deep: %v, want %s", maxErlangDepth+1, err, want)
	}
}

func TestSizeLimits(t *testing.T) {
	for _, input := range []string{
		strings.Repeat("1", maxDigits+1) + ".",
		strings.Repeat("a", MaxAtom+1) + ".",
		"1.0e999.",
	} {
		if _, err := parse(input); err == nil {
			t.Errorf("%s: no error", Clip(input))
		}
	}
}

// FuzzParse checks that every error and every term has a position. This also detects panics, which
// become errors without a position.
func FuzzParse(f *testing.F) {
	for _, seed := range seeds {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, src []byte) {
		terms, err := parse(string(src))
		if err != nil && (err.Line < 1 || err.Column < 1 || err.Message == "") {
			t.Fatalf("bad error %#v", err)
		}
		last := Position{Line: 1}
		for _, term := range terms {
			if term.At.Line < last.Line || term.At.Line == last.Line && term.At.Column <= last.Column {
				t.Fatalf("%s at %v follows a term at %v", show(term), term.At, last)
			}
			last = term.At
		}
	})
}
