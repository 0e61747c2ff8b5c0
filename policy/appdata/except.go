package appdata

// Which paths of the data does the key "copy_except" leave out?

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/regent/regent/internal/lazy"
)

// Except has patterns as in .gitignore. Paths are relative to a directory of the data. The zero value leaves nothing out.
type Except struct{ patterns []Pattern }

// ParseExcept returns an error for the first bad pattern.
func ParseExcept(texts []string) (e Except, _ error) {
	for _, text := range texts {
		p, err := ParsePattern(text)
		if err != nil {
			return Except{}, fmt.Errorf("the pattern %q of copy_except is bad: %w", text, err)
		}
		e.patterns = append(e.patterns, p)
	}
	return e, nil
}

// Texts returns what ParseExcept has got.
func (e Except) Texts() (texts []string) {
	for _, p := range e.patterns {
		texts = append(texts, p.text)
	}
	return texts
}

// Equal compares the texts.
func (e Except) Equal(other Except) bool { return slices.Equal(e.Texts(), other.Texts()) }

// LeavesOut is for a walk, which enters no directory that is left out. So it does not judge the parents of the file.
func (e Except) LeavesOut(file string, isDir bool) bool {
	return e.matches(file, isDir) && !e.isLogOfDatabase(file, isDir)
}

// databaseLogs has the logs of PostgreSQL, of MariaDB and MySQL, and of LevelDB and its kind. The first group of each
// pattern is the directory of the database. A name of eight digits is more likely a date.
// Both ends of a copy must have the same table, so a further file belongs into layouts.
var databaseLogs = []struct {
	log  *lazy.Regexp
	main string // a file that the database has in that directory
}{
	{lazy.Compile(`^(|.*/)pg_wal(/|$)`), "PG_VERSION"},
	{lazy.Compile(`^(|.*/)(#innodb_redo(/|$)|(ib_logfile\d+|aria_log(_control|\.\d+))$)`), "ibdata1"},
	{lazy.Compile(`^(|.*/)\d{6,7}\.log$`), "CURRENT"},
}

// isLogOfDatabase reports whether a file has commits. A pattern such as *.log is not meant for it, and the copy would be damaged.
func (e Except) isLogOfDatabase(file string, isDir bool) bool {
	for _, suffix := range []string{"-wal", "-journal"} { // SQLite's
		if database, ok := strings.CutSuffix(file, suffix); ok && !isDir {
			return !e.matches(database, false)
		}
	}
	for _, d := range databaseLogs {
		if found := d.log.FindStringSubmatch(file); found != nil {
			return !e.matches(found[1]+d.main, false)
		}
	}
	return false
}

func (e Except) matches(file string, isDir bool) bool { return e.Matching(file, isDir) != "" }

// Matching returns the pattern that matches a path itself, or "". Unlike LeavesOut, it makes no exception for the log of a database.
func (e Except) Matching(file string, isDir bool) string {
	name := file[strings.LastIndexByte(file, '/')+1:]
	for i := len(e.patterns) - 1; i >= 0; i-- { // the last match decides
		if p := &e.patterns[i]; p.matches(file, name, isDir) {
			if p.Negated {
				return ""
			}
			return p.text
		}
	}
	return ""
}

// LeftOutParent returns the outermost directory above a file that is left out, or "".
func (e Except) LeftOutParent(file string) string {
	for i := range len(file) {
		if file[i] == '/' && e.LeavesOut(file[:i], true) {
			return file[:i]
		}
	}
	return ""
}

// Pattern is one entry of an Except.
type Pattern struct {
	Negated bool // it takes paths back in

	text     string
	onlyDirs bool
	anchored bool // otherwise it has one glob, for a name at any depth
	globs    []glob
}

// ParsePattern also refuses what git would accept, but what could never have the intended effect. Its error says what to do.
func ParsePattern(text string) (Pattern, error) {
	p := Pattern{text: text}
	rest := strings.TrimRight(text, " ")
	if backslashes := len(rest) - len(strings.TrimRight(rest, `\`)); backslashes%2 == 1 && rest != text {
		rest += " "
	}
	rest, p.Negated = strings.CutPrefix(rest, "!")
	rest, p.onlyDirs = strings.CutSuffix(rest, "/")
	p.anchored = strings.Contains(rest, "/")
	rest = strings.TrimPrefix(rest, "/")
	switch {
	case rest == "":
		return p, errors.New(`name a file or a directory, such as cache/ or "*.log"`)
	case strings.ContainsFunc(text, unicode.IsControl) || strings.Contains(text, ", "):
		return p, errors.New(`write several patterns as a list, such as [cache/, "*.log"]`)
	case text[0] == '#':
		return p, errors.New(`remove the comment, or write \# for a name that begins with #`)
	}
	for name := range strings.SplitSeq(rest, "/") {
		g, err := parseGlob(name)
		if err != nil {
			return p, err
		}
		p.globs = append(p.globs, g)
	}
	if last := len(p.globs) - 1; p.globs[last].kind == anyDepth { // "a/**" does not match a itself
		p.globs = slices.Insert(p.globs, last, glob{kind: bySuffix})
	}
	return p, nil
}

func (p *Pattern) matches(file, name string, isDir bool) bool {
	switch {
	case p.onlyDirs && !isDir:
		return false
	case !p.anchored:
		return p.globs[0].matches(name)
	}
	return p.globs[len(p.globs)-1].matches(name) && matchNames(p.globs, file)
}

// matchNames goes back only to the latest "**", so no pattern makes it slow.
func matchNames(globs []glob, file string) bool {
	next, retry, retryFile := 0, -1, ""
	for file != "" {
		name, rest, _ := strings.Cut(file, "/")
		switch {
		case next < len(globs) && globs[next].kind == anyDepth:
			next++
			retry, retryFile = next, file
		case next < len(globs) && globs[next].matches(name):
			next++
			file = rest
		case retry < 0:
			return false
		default:
			_, retryFile, _ = strings.Cut(retryFile, "/")
			next, file = retry, retryFile
		}
	}
	return !slices.ContainsFunc(globs[next:], func(g glob) bool { return g.kind != anyDepth })
}

// glob matches one name of a path.
type glob struct {
	kind globKind
	text string
}

type globKind byte

const (
	byName   globKind = iota
	bySuffix          // such as *.log
	byMatch           // the text is for path.Match
	anyDepth          // **
)

func (g glob) matches(name string) bool {
	switch g.kind {
	case byName:
		return name == g.text
	case byMatch:
		ok, _ := path.Match(g.text, name) // parseGlob has checked it
		return ok
	}
	return strings.HasSuffix(name, g.text)
}

func parseGlob(text string) (glob, error) {
	const special = `*?[\{`
	suffix := strings.TrimLeft(text, "*")
	switch {
	case text == "" || text == "." || text == "..":
		return glob{}, errors.New("write the path inside the data without ./, ../ and //, such as /cache")
	case len(text) > 1 && suffix == "":
		return glob{kind: anyDepth}, nil
	case !strings.ContainsAny(text, special):
		return glob{byName, text}, nil
	case !strings.ContainsAny(suffix, special):
		return glob{bySuffix, suffix}, nil
	}
	text, err := forMatch(text)
	if err != nil {
		return glob{}, err
	}
	if _, err := path.Match(text, ""); err != nil {
		return glob{}, errors.New(`close each [ with ], as in [a-z]. For the characters [ and \ themselves, write \[ and \\`)
	}
	return glob{byMatch, text}, nil
}

// forMatch rewrites the classes of git for path.Match, which has ^ for !, and wants a literal ] or - escaped.
func forMatch(text string) (string, error) {
	var out strings.Builder
	class := -1 // where the characters of an open class begin
	for i := 0; i < len(text); i++ {
		switch c, rest := text[i], text[i+1:]; {
		case c == '\\' && rest != "":
			out.WriteByte(c)
			i++
		case class < 0 && c == '{' && strings.Contains(rest, ","):
			return "", errors.New(`braces are not expanded, so write one pattern for each choice. For the character itself, write \{`)
		case class < 0 && c == '[':
			class = i + 1
			if strings.HasPrefix(rest, "!") || strings.HasPrefix(rest, "^") {
				out.WriteString("[^")
				i++
				class++
				continue
			}
		case class < 0:
		case c == '[' && strings.HasPrefix(rest, ":"):
			return "", errors.New("write a range such as [0-9] instead of a named class")
		case c == ']' && i > class:
			class = -1
		case c == ']' || c == '-' && (i == class || strings.HasPrefix(rest, "]")):
			out.WriteByte('\\')
		}
		out.WriteByte(text[i])
	}
	return out.String(), nil
}
