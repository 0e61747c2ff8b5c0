package config

// This file reads and checks the key "copy_except".

import (
	"path"
	"slices"
	"strings"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/config/tree"
)

// Each copy sends the patterns, and tries them on each file.
const (
	patternsMax   = 200
	patternLenMax = 512 // bytes
)

// patterns returns the field for one pattern or a list. Their order counts.
func patterns(dst *[]string) field {
	return bind(dst, "pattern, or a list", quoteListIfSet, func(d *decoder, v tree.Value, what string) []string {
		items := d.oneOrList(v, what)
		if len(items) > patternsMax {
			d.errorf(v.At, "%s has %d patterns, but at most %d are allowed", what, len(items), patternsMax).Hint = "use * for similar names"
			return nil
		}
		return convert(items, func(item tree.Value) string { return d.pattern(item, what) })
	})
}

func (d *decoder) pattern(v tree.Value, what string) string {
	text := d.text(v, `a pattern such as cache/ or "*.log"`)
	if len(text) > patternLenMax {
		d.errorf(v.At, "%s: a pattern has %d bytes, but at most %d are allowed", what, len(text), patternLenMax).Hint = "use ** for a long path"
		return ""
	}
	if _, err := appdata.ParsePattern(text); err != nil && text != "" { // d.text has refused an empty one
		d.errorf(v.At, "%s has the bad pattern %q", what, tree.Clip(text)).Hint = err.Error()
	}
	return text
}

// checkExcept finds the patterns that would silently have no effect.
func (d *decoder) checkExcept(a App) {
	except, err := appdata.ParseExcept(a.CopyExcept)
	if err != nil {
		return // reported already
	}
	at := d.keyAt(a.Name, "copy_except")
	for i, text := range a.CopyExcept {
		body, isNegated := strings.CutPrefix(text, "!")
		first, _, hasParent := strings.Cut(strings.Trim(body, "/"), "/")
		dir, inside := cutData(a.Data, body)
		parent := except.LeftOutParent(strings.Trim(body, "/"))
		switch {
		case i == len(a.CopyExcept)-1 && !isNegated && strings.Trim(body, "*/") == "" && !strings.HasSuffix(body, "/") && !hasParent:
			e := d.errorf(at, "%q in copy_except of %s leaves out all of its data", text, a.Name)
			e.Hint = "name what to leave out, or take some paths back with a later pattern such as !/db"
		case dir != "" && inside == "/":
			e := d.errorf(at, "copy_except of %s names all of its data %q", a.Name, dir)
			e.Hint = "name a path inside it, such as /cache, or remove the directory from data"
		case dir != "":
			e := d.errorf(at, "copy_except of %s has the absolute path %q, but patterns begin inside the data %q", a.Name, text, dir)
			e.Hint = "write " + quote(strings.TrimSuffix(text, body)+inside)
		case isNegated && i == 0:
			e := d.errorf(at, "copy_except of %s begins with %q, which has no effect", a.Name, text)
			e.Hint = "a pattern with ! takes back a part of the patterns before it, so put it after them"
		case isNegated && parent != "" && !strings.ContainsAny(parent, `*?[\`):
			e := d.errorf(at, "%q in copy_except of %s has no effect, because all of %q is left out", text, a.Name, parent)
			e.Hint = "leave out " + quote(parent+"/*") + " instead of the directory"
		case a.Compose != "" && hasParent && (body[0] == '/' || slices.Contains(a.Data, Storage(first))):
			e := d.warnf(at, "%q in copy_except of %s is taken as a path inside each volume or directory of data", text, a.Name)
			e.Hint = "leave out the volume's name and its path in the container. If the pattern is right, write it without the first /, or begin it with **/"
		}
	}
}

// cutData returns the directory with whose own path a pattern begins, and the rest of the pattern.
func cutData(data []Storage, pattern string) (dir Storage, inside string) {
	names := strings.Split(pattern, "/")
	for _, dir := range data {
		own := strings.Split(string(dir), "/")
		if dir.IsVolume() || len(names) < len(own) || names[0] != "" || names[1] != own[1] {
			continue
		}
		start := strings.Join(names[:len(own)], "/")
		if matches, _ := path.Match(start, string(dir)); matches || start == string(dir) {
			return dir, "/" + strings.Join(names[len(own):], "/")
		}
	}
	return "", ""
}
