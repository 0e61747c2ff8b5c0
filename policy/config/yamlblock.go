package config

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"
)

// The YAML library has two problems. It calls itself for each key of a block mapping, so a large
// file could overflow the stack, which ends the process. And for some input its time grows with the
// square of the size:
//
//   - keys of a block mapping, nulls, and brackets within brackets
//   - blank lines at the end of a block scalar, and a row of "<"
//   - long keys above many values
//
// So regent passes large blocks to the library in pieces, and refuses other large input first.
const (
	pieceMax = 500       // tokens that the library gets at once, if the block can be divided
	blockMax = 10_000    // tokens of a block that can't be divided
	marksMax = 500_000   // see checkYAML
	rowMax   = 50        // blank lines in a row, or "<" in a row
	keyMax   = 512       // bytes
	pathsMax = 200 << 20 // see checkPaths
)

// checkYAML refuses input for which even the tokenizer of the library would need too long. marksMax
// limits the number of tokens, and so their memory.
func checkYAML(name string, src []byte) error {
	at := Position{name, 1, 1}
	marks, newlines, less := 0, 0, 0
	for i, b := range src {
		switch b {
		case '\n':
			newlines++
			marks++
		case ' ', '\t', '\r':
		case ',', ':', '[', '{', '&', '*', '!', '?':
			marks++
			newlines = 0
		case '-':
			if i+1 < len(src) && (src[i+1] == ' ' || src[i+1] == '\n') {
				marks++
			}
			newlines = 0
		default:
			newlines = 0
		}
		if less++; b != '<' {
			less = 0
		}
		message := ""
		switch {
		case marks > marksMax:
			message = fmt.Sprintf("more than %d keys, values and lines", marksMax)
		case newlines > rowMax:
			message = fmt.Sprintf("more than %d blank lines in a row", rowMax)
		case less > rowMax:
			message = fmt.Sprintf("more than %d times '<' in a row", rowMax)
		}
		if message != "" {
			before := src[:i]
			at.Line += bytes.Count(before, []byte("\n"))
			at.Column += len([]rune(string(before[bytes.LastIndexByte(before, '\n')+1:])))
			return Diagnostic{Position: at, Message: message}
		}
	}
	return nil
}

// yamlTokens returns the tokens of src without comments. It refuses deeply nested brackets, because
// the library's time grows with the square of their depth.
func yamlTokens(name string, src []byte) (token.Tokens, error) {
	tokens := slices.DeleteFunc(lexer.Tokenize(string(src)), func(t *token.Token) bool { return t.Type == token.CommentType })
	depth := 0
	for _, t := range tokens {
		if depth += nesting(t); depth > yamlDepthMax {
			return nil, tooDeep(tokenPosition(name, t))
		}
	}
	return tokens, checkPaths(name, tokens)
}

// checkPaths refuses long keys. The library gives each value a copy of all keys above it.
func checkPaths(name string, tokens token.Tokens) error {
	type key struct{ depth, column, path int }
	above, depth, copied := []key{{-1, 0, 0}}, 0, 0
	for i, t := range tokens {
		depth += nesting(t)
		if t.Type == token.MappingValueType && i > 0 {
			t = tokens[i-1]
			if len(t.Value) > keyMax {
				return Diagnostic{Position: tokenPosition(name, t), Message: fmt.Sprintf("a key of more than %d bytes", keyMax)}
			}
			k := key{depth: max(depth, 0)}
			if depth <= 0 {
				k.column = t.Position.Column
			}
			for last := above[len(above)-1]; last.depth > k.depth || last.depth == k.depth && last.column >= k.column; last = above[len(above)-1] {
				above = above[:len(above)-1]
			}
			k.path = above[len(above)-1].path + len(t.Value)
			above = append(above, k)
		}
		if copied += above[len(above)-1].path; copied > pathsMax {
			return Diagnostic{Position: tokenPosition(name, t), Message: "too many values below long keys"}
		}
	}
	return nil
}

func nesting(t *token.Token) int {
	switch t.Type {
	case token.SequenceStartType, token.MappingStartType:
		return 1
	case token.SequenceEndType, token.MappingEndType:
		return -1
	}
	return 0
}

// parse reads the only document in tokens.
func (c *yamlConverter) parse(tokens token.Tokens, depth int) (value, error) {
	body := tokens
	if len(body) > 1 && body[0].Type == token.DocumentHeaderType && c.startsLine(body[1]) {
		body = body[1:]
	}
	if len(body) > c.piece {
		if starts := c.entryStarts(body); starts != nil {
			return c.block(body, starts, depth)
		}
	}
	return c.read(tokens, depth)
}

// read passes tokens to the library.
func (c *yamlConverter) read(tokens token.Tokens, depth int) (value, error) {
	v := value{at: Position{c.file, 1, 1}, syntax: yaml, kind: kindMap}
	nested, plain := 0, 0
	for _, t := range tokens {
		if nested += nesting(t); nested <= 0 {
			plain++
		}
		if plain > blockMax {
			return v, Diagnostic{Position: tokenPosition(c.file, t), Message: fmt.Sprintf(
				"a block with an anchor, a tag, <<, ? or --- may have %d keys and values at most", blockMax)}
		}
	}
	file, err := parser.Parse(tokens, 0, parser.AllowDuplicateMapKey())
	if err != nil {
		return v, err
	}
	for i, doc := range documents(file) {
		if i > 0 {
			return v, Diagnostic{Position: c.position(doc), Message: "second YAML document, expected one"}
		}
		if v, err = c.convert(doc, depth); err != nil {
			return v, err
		}
	}
	return v, nil
}

// entryStarts returns the indexes where the entries of a block mapping or block sequence begin. It
// returns nil if tokens are something else or can't be divided.
func (c *yamlConverter) entryStarts(tokens token.Tokens) []int {
	first := tokens[0]
	begins := func(i int) bool {
		if first.Type == token.SequenceEntryType {
			return tokens[i].Type == token.SequenceEntryType
		}
		return scalarToken(tokens[i]) && i+1 < len(tokens) && tokens[i+1].Type == token.MappingValueType &&
			tokens[i+1].Position.Line == tokens[i].Position.Line
	}
	if !begins(0) {
		return nil
	}
	starts, nested := []int{0}, 0
	for i, t := range tokens {
		switch t.Type {
		case token.DocumentHeaderType, token.DocumentEndType, token.DirectiveType, token.InvalidType:
			return nil
		}
		if nested += nesting(t); i == 0 || nested > 0 || nesting(t) < 0 || !c.startsLine(t) {
			continue
		}
		switch column := t.Position.Column; {
		case column < first.Position.Column, column == first.Position.Column && t.Type == token.MergeKeyType:
			return nil
		case column == first.Position.Column && begins(i):
			starts = append(starts, i)
		}
	}
	return starts
}

func scalarToken(t *token.Token) bool {
	switch t.Type {
	case token.StringType, token.SingleQuoteType, token.DoubleQuoteType, token.IntegerType:
		return true
	}
	return false
}

// startsLine reports whether a token is the first in its line. The library's own IndentNum is wrong
// after tabs and after "---".
func (c *yamlConverter) startsLine(t *token.Token) bool {
	line := t.Position.Line - 1
	return line >= 0 && line < len(c.indents) && c.indents[line] == t.Position.Column-1
}

// indents returns the number of spaces at the start of each line.
func indents(src []byte) []int {
	var out []int
	for line := range strings.SplitSeq(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(src)), "\n") {
		out = append(out, len(line)-len(strings.TrimLeft(line, " ")))
	}
	return out
}

// block reads a block mapping or block sequence in pieces.
func (c *yamlConverter) block(tokens token.Tokens, starts []int, depth int) (value, error) {
	v := value{at: tokenPosition(c.file, tokens[0]), syntax: yaml, kind: kindMap}
	if tokens[0].Type == token.SequenceEntryType {
		v.kind = kindList
	}
	if depth > yamlDepthMax {
		return v, tooDeep(v.at)
	}
	starts = append(starts, len(tokens))
	for i := 0; i+1 < len(starts); {
		j := i + 1
		for j+1 < len(starts) && starts[j+1]-starts[i] <= c.piece {
			j++
		}
		part, err := c.readEntries(v.kind, tokens[starts[i]:starts[j]], depth)
		if err != nil {
			return v, err
		}
		v.items, v.pairs = append(v.items, part.items...), append(v.pairs, part.pairs...)
		i = j
	}
	return v, nil
}

// readEntries reads some entries of a block. It divides a single large entry further, if possible.
func (c *yamlConverter) readEntries(k kind, tokens token.Tokens, depth int) (value, error) {
	head := 1 // tokens before the value: "-", or a key and ":"
	if k == kindMap {
		head = 2
	}
	if len(tokens) <= max(c.piece, head) || k == kindMap && !c.startsLine(tokens[head]) {
		return c.read(tokens, depth)
	}
	inner := tokens[head:]
	starts := c.entryStarts(inner)
	least := tokens[0].Position.Column + 1
	if k == kindMap && inner[0].Type == token.SequenceEntryType {
		least-- // a list below a key may have the same indentation as the key
	}
	if starts == nil || inner[0].Position.Column < least {
		return c.read(tokens, depth)
	}
	val, err := c.block(inner, starts, depth+1)
	if err != nil || k == kindList {
		return value{items: []value{val}}, err
	}
	key, err := c.read(tokens[:1], depth+1)
	return value{pairs: []pair{{key, val}}}, err
}
