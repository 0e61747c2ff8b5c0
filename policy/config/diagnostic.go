package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/regent/regent/policy/config/tree"
)

// Position is a place in a file.
type Position = tree.Position

// Diagnostic is an error or a warning, with its position.
type Diagnostic struct {
	Position
	Message string // one line
	Hint    string // what the user can do; may be empty
	cause   error
}

// Error returns "FILE:LINE:COL: message", without the hint.
func (d Diagnostic) Error() string {
	if d.Position == (Position{}) {
		return d.Message
	}
	return d.Position.String() + ": " + d.Message
}

// Unwrap returns the cause, or nil.
func (d Diagnostic) Unwrap() error { return d.cause }

var errTolerated = errors.New("only a node that boots accepts this")

// BarsReload reports whether "regent config check" and a reload treat a warning as an error. A node still boots with
// such a file, because an earlier release did.
func (d Diagnostic) BarsReload() bool {
	return errors.Is(d, errTolerated) || errors.Is(d, ErrNodeAddress)
}

// Diagnostics are all errors of a configuration, in the order of the files.
type Diagnostics []Diagnostic

// Error returns one line for each error, and an indented line for its hint.
func (ds Diagnostics) Error() string {
	var lines []string
	for _, d := range ds {
		lines = append(lines, d.Error())
		if d.Hint != "" {
			lines = append(lines, "  hint: "+d.Hint)
		}
	}
	return strings.Join(lines, "\n")
}

// Unwrap makes errors.Is and errors.As work with each error.
func (ds Diagnostics) Unwrap() []error {
	return convert(ds, func(d Diagnostic) error { return d })
}

// maxReports limits the errors that Load returns, and the warnings.
const maxReports = 100

// add appends a message and returns its entry. After the limit, one last entry says that there are
// more.
func (ds *Diagnostics) add(at Position, message string) *Diagnostic {
	if len(*ds) < maxReports {
		*ds = append(*ds, Diagnostic{Position: at, Message: oneLine(message)})
		return &(*ds)[len(*ds)-1]
	}
	if len(*ds) == maxReports {
		message = fmt.Sprintf("there are more problems: only %d are shown", maxReports)
		*ds = append(*ds, Diagnostic{Position: Position{File: at.File}, Message: message})
	}
	return &Diagnostic{}
}

// sorted sorts by the order of files, then by position.
func (ds Diagnostics) sorted(files []string) Diagnostics {
	slices.SortStableFunc(ds[:min(len(ds), maxReports)], func(a, b Diagnostic) int {
		return cmp.Or(slices.Index(files, a.File)-slices.Index(files, b.File), a.Line-b.Line, a.Column-b.Column)
	})
	return ds
}

// oneLine escapes line breaks and control characters, because messages quote text from files.
func oneLine(s string) string {
	var b strings.Builder
	for _, r := range s {
		if unicode.IsPrint(r) {
			b.WriteRune(r)
			continue
		}
		b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
	}
	return b.String()
}

func templateHint(text string) string {
	return words("regent expands nothing: expand the variables of a template first", "")(strings.Contains(text, "${"))
}

// misplacedKeyHint helps with keys that people often put into the wrong place.
func misplacedKeyHint(name string) string {
	switch name {
	case "sync_nodes_mandatory", "sync_nodes_optional", "sync_nodes_timeout":
		return "in Erlang it belongs to the kernel section, in YAML it is sync: {" + name[len(syncPrefix):] + ": ...}"
	case "distributed", "permissions", "net_ticktime":
		return "in Erlang it belongs to the kernel section, in YAML to the top"
	case "kernel", "regent":
		return "in YAML, put the keys of this section at the top of the file"
	}
	return ""
}

// spellingHint names the most similar key, if one is similar enough.
func spellingHint(name string, keys []key) string {
	if similar := similarKey(name, keys); similar != "" {
		return "did you mean " + similar + "?"
	}
	return ""
}

func similarKey(name string, keys []key) string {
	similar := MostSimilar(name, convert(keys, func(k key) string { return k.name }))
	if isOtherWord(name, similar) {
		return ""
	}
	return similar
}

// MostSimilar returns the known name that a misspelled name probably means, or "" if none is close.
func MostSimilar(name string, known []string) (similar string) {
	best := max(2, len(name)/4) + 1
	for _, k := range known {
		if n := editDistance(name, k); n < best {
			best, similar = n, k
		}
	}
	return similar
}

// editDistance returns the Levenshtein distance of a and b.
func editDistance(a, b string) int {
	if len(a) > 100 || len(b) > 100 {
		return max(len(a), len(b))
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal = row[j+1]
			row[j+1] = min(cost, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}

// DescribeErrors returns the errors in err twice: only their positions, and with their messages. A message may quote a secret.
func DescribeErrors(err error) (positions, messages []string) {
	all, _ := errors.AsType[Diagnostics](err)
	if d, ok := errors.AsType[Diagnostic](err); ok && all == nil {
		all = Diagnostics{d}
	} else if all == nil {
		all = Diagnostics{{Message: err.Error()}}
	}
	for _, d := range all {
		positions = append(positions, cmp.Or(d.Position.String(), "the files"))
		if messages = append(messages, d.Error()); d.Hint != "" {
			messages[len(messages)-1] += " (" + d.Hint + ")"
		}
	}
	return positions, messages
}
