package erlterm

import (
	"errors"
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
				case "unquote": // Go escapes, for control characters and bad UTF-8
					if _, err := fmt.Sscanf(`"`+d.Input+`"`, "%q", &input); err != nil {
						d.Fatalf(t, "unquote: %v", err)
					}
				default:
					d.Fatalf(t, "unknown argument %s", arg.Key)
				}
			}
			return golden(t, d.Cmd, input)
		})
	})
}

func golden(t *testing.T, cmd, input string) string {
	f, err := Parse([]byte(input))
	if err != nil {
		if e, ok := errors.AsType[*Error](err); !ok || e.Position != position([]byte(input), e.Offset) && cmd != "latin1" {
			t.Errorf("error %#v has no true position", err)
		}
		return err.Error() + "\n"
	}
	var b strings.Builder
	for _, term := range f.Terms {
		fmt.Fprintf(&b, "%v %s\n", f.Position(term.Offset), show(term))
	}
	return b.String()
}

// show tells terms apart.
func show(t Term) string {
	brackets, compound := map[Kind]string{List: "[]", Tuple: "{}", Map: "#{}"}[t.Kind]
	if !compound {
		return fmt.Sprintf("%v %q", t.Kind, t.Text)
	}
	var elems []string
	for _, e := range t.Elems {
		elems = append(elems, show(e))
	}
	text := strings.Join(elems, ", ")
	if t.Tail != nil {
		text += " | " + show(*t.Tail)
	}
	last := len(brackets) - 1
	return brackets[:last] + text + brackets[last:]
}

func TestPositionCountsCharacters(t *testing.T) {
	f, err := Parse([]byte("{\"äöü→\",\n 'ß', x}."))
	if err != nil {
		t.Fatal(err)
	}
	elems := f.Terms[0].Elems
	if got := f.Position(elems[1].Offset); got != (Position{2, 2}) {
		t.Errorf("'ß' at %v, want 2:2", got)
	}
	if got := f.Position(elems[2].Offset); got != (Position{2, 7}) {
		t.Errorf("x at %v, want 2:7", got)
	}
	if got := f.Position(1 << 30); got.Line != 2 {
		t.Errorf("beyond the end: %v", got)
	}
}

func TestDepthLimit(t *testing.T) {
	for _, open := range []string{"[", "{", "#{a=>", "(", "[a|", "<<("} {
		_, err := Parse([]byte(strings.Repeat(open, 1_000_000)))
		if err == nil {
			t.Errorf("%s: no error", open)
		}
	}
	deep := strings.Repeat("[", MaxDepth) + strings.Repeat("]", MaxDepth) + "."
	if _, err := Parse([]byte(deep)); err != nil {
		t.Errorf("%d deep: %v", MaxDepth, err)
	}
	_, err := Parse([]byte("[" + deep))
	if want := fmt.Sprintf("1:%d: nested more than %d deep", MaxDepth+1, MaxDepth); err == nil || err.Error() != want {
		t.Errorf("%d deep: %v, want %s", MaxDepth+1, err, want)
	}
}

func TestSizeLimits(t *testing.T) {
	for _, input := range []string{
		strings.Repeat("1", maxDigits+1) + ".",
		strings.Repeat("a", MaxAtom+1) + ".",
		strings.Repeat(" ", MaxSize+1),
		"1.0e999.",
	} {
		if _, err := Parse([]byte(input)); err == nil {
			t.Errorf("%s: no error", clip(input))
		}
	}
}

// FuzzParse: Parse never panics, and every error and term has its place.
func FuzzParse(f *testing.F) {
	for _, seed := range seeds {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, src []byte) {
		parsed, err := Parse(src)
		if err != nil {
			if e, ok := errors.AsType[*Error](err); !ok || e.Line < 1 || e.Column < 1 || e.Message == "" {
				t.Fatalf("bad error %#v", err)
			}
			return
		}
		for i, term := range parsed.Terms {
			if term.Offset < 0 || term.Offset >= len(parsed.src) || i > 0 && term.Offset <= parsed.Terms[i-1].Offset {
				t.Fatalf("%s at %d of %d", show(term), term.Offset, len(parsed.src))
			}
		}
	})
}
