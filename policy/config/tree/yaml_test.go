package tree

import (
	"strings"
	"testing"
)

// yamlCases maps each YAML input to the expected JSON, or to the beginning of the expected error.
var yamlCases = map[string]string{
	"a:\n- x\n-\nb: 1":                 `{"a":["x",null],"b":1}`,
	"":                                 `{}`,
	"%YAML 1.2\n---\na: 1\n...\n---\n": `{"a":1}`,
	"---\na: # x\n  b: &x 1\n  \"c d\": *x\n":                                      `{"a":{"b":1,"c d":1}}`,
	"a:\n- 1\n-\n  - b: 'x\n\n  y'\n    c: |\n      a: 1\n\n- d\ne: {\n f: 1\n}\n": `{"a":[1,[{"b":"x\ny","c":"a: 1\n"}],"d"],"e":{"f":1}}`,
	"a: \"x\n  y\"\nb:\r\n  c: 1\r\n  d:\r\nx: &a\n  <<: {a: 1}\n  a: 2\n":         `{"a":"x y","b":{"c":1,"d":null},"x":{"a":2}}`,
	"a: &x\nb: *x\n&k c: *k\n":                                                     `{"a":null,"b":null,"c":"c"}`,
	"a: [cat, -, b: 1, {c, d: , e:1},]":                                            `{"a":["cat","-",{"b":1},{"c":null,"d":null,"e":1}]}`,
	"a: [~, True, no, 0x10, 010, 1_000, 1.50]":                                     `{"a":[null,true,"no",16,8,1000,1.5]}`,
	"a: &x\n  &y b: 1\nc: &z\n- *x # d\n- [*y, *y ]\n&k e: *z":                     `{"a":{"b":1},"c":[{"b":1},["b","b"]],"e":[`,

	// A number that does not fit into 64 bits becomes a string, so no digit is lost.
	"[18446744073709551615, 18446744073709551616]":         `[18446744073709551615,"18446744073709551616"]`,
	"[-9223372036854775809, 0x1FFFFFFFFFFFFFFFF, 1.0e999]": `["-9223372036854775809","0x1FFFFFFFFFFFFFFFF","1.0e999"]`,

	"a:\n\tb: 1":        "a:2:1: the line is indented with a tab; YAML needs spaces",
	"a:\n  b: 1\n c: 2": `a:3:2: unexpected "c", expected the next entry`,
	"a: 1\nb\n":         `a:2:1: unexpected "b", expected a key with a colon`,
	"a: b: c":           `a:1:4: unexpected "b", expected a value`,
	"a: - b":            `a:1:4: unexpected "-", expected a value`,
	"a: [1,,2]":         `a:1:7: unexpected ",", expected a value`,
	"a: {b: [1}":        "a:1:4: '{' is never closed",
	"<<: 1":             "a:1:1: << expects a mapping",
	"a: &x [*x]":        `a:1:8: no anchor "x" before this alias`,
	"a: &x &y 1":        `a:1:7: unexpected "&", expected a value after the anchor`,
	"a: &x\n  &y 1":     `a:2:3: unexpected "&"`,
	"[&x 1, &y *x]":     `a:1:11: unexpected "*"`,
	"a: &x - 1":         `a:1:7: unexpected "-"`,
	"a: & x":            `a:1:6: unexpected "x", expected the name of an anchor`,
	"a: &\n  x 1":       `a:2:3: unexpected "x`,
	"? a\n: b":          "a:1:1: ? is not supported here",
}

func TestYAMLParsesToExpectedJSONOrError(t *testing.T) {
	for src, want := range yamlCases {
		v, err := ParseYAML("a", []byte(src))
		got := v.JSON()
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q gives %s, want %s", src, got, want)
		}
	}
}

// FuzzYAML checks that the parser terminates, and returns either an error or a value that JSON can
// encode.
func FuzzYAML(f *testing.F) {
	for src := range yamlCases {
		f.Add([]byte(src))
	}
	f.Fuzz(func(t *testing.T, src []byte) {
		if v, err := ParseYAML("a", src); err == nil && v.JSON() == "" {
			t.Fatalf("no JSON for %v", v)
		}
	})
}
