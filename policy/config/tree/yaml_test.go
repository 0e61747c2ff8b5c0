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
	"a: [cat, -, b: 1, {c, d: , e: 1},]":                                           `{"a":["cat","-",{"b":1},{"c":null,"d":null,"e":1}]}`,
	"a: [~, True, no, 0x10, 010, 1_000, 1.50]":                                     `{"a":[null,true,"no",16,10,"1_000",1.5]}`,
	"a: &x\n  &y b: 1\nc: &z\n- *x # d\n- [*y, *y ]\n&k e: *z":                     `{"a":{"b":1},"c":[{"b":1},["b","b"]],"e":[`,

	// A number that does not fit into 64 bits becomes a string, so no digit is lost.
	"[18446744073709551615, 18446744073709551616]":         `[18446744073709551615,"18446744073709551616"]`,
	"[-9223372036854775809, 0x1FFFFFFFFFFFFFFFF, 1.0e999]": `["-9223372036854775809","0x1FFFFFFFFFFFFFFFF","1.0e999"]`,

	"a:\n\tb: 1":        "a:2:1: the line is indented with a tab; YAML needs spaces",
	"a:\n  b: 1\n c: 2": "a:3:2: did not find expected key; check the indentation",
	"a: 1\nb\n":         "a:2:1: expected a key with a colon",
	"a: b: c":           "a:1:5: mapping values are not allowed in this context; check the indentation, or put the value in quotes",
	"a: - b":            "a:1:4: block sequence entries are not allowed",
	"a: [1,,2]":         "a:1:7: unexpected ',', expected a value",
	"a: {b: [1}":        "a:1:8: '[' is never closed",
	"<<: 1":             "a:1:1: << expects a mapping",
	"<<: [{a: 1}, 2]":   "a:1:1: << expects a mapping",
	"a: &x [*x]":        "a:1:8: the alias *x is inside its own anchor",
	"a: &x &y 1":        "a:1:7: did not find expected key",
	"a: &x\n  &y 1":     "a:2:3: did not find expected key",
	"[&x 1, &y *x]":     "a:1:1: '[' is never closed",
	"a: &x - 1":         "a:1:7: block sequence entries are not allowed",
	"a: & x":            "a:1:5: did not find expected alphabetic or numeric character while scanning an anchor",
	"a: &\n  x 1":       "a:1:5: did not find expected alphabetic or numeric character while scanning an anchor",
	"a: caf\xe9":        "a:1:7: invalid UTF-8, as in Latin-1 or Windows-1252; save the file as UTF-8",
	"a: 1 # caf\xe9":    "a:1:11: invalid UTF-8",
	"a: \uffff":         "a:1:4: illegal character",
	"a: !secret x":      "a:1:4: the YAML tag !secret is not supported",
	"a: !!int x":        "a:1:4: the YAML tag !!int is not supported for the string",
	"a: -.inf":          "a:1:4: -.inf is not supported here",

	// YAML 1.2
	"{a: ?x, b: [c: , d]}":    `{"a":"?x","b":[{"c":null},"d"]}`,
	"a:\n \tb\nc:\n \t[d: 1]": `{"a":"b","c":[{"d":1}]}`,
	"a: |\n  \tx\n  y\n":      `{"a":"\tx\ny\n"}`,
	"[01289, -007, 0o17, 1e-3, 1E6, .5, 5., 0b1, 1:30, 2001-01-01, on]": `[1289,-7,15,0.001,1.0e+06,0.5,5.0,"0b1","1:30","2001-01-01","on"]`,
	"[!!str 010, !!int '1', !!seq [], '1']":                             `["010",1,[],"1"]`,
	"? a\n: b\n? c":                                                     `{"a":"b","c":null}`,
	"a: \"x\r\n  y\"\r\nb: 'x\r\n\r\n  y'\r\nc: >\r\n  x\r\n  y\r\n":    `{"a":"x y","b":"x\ny","c":"x y\n"}`,
	"a:\tx\ty\t# z\n\t\nb: \"x\ty\"\n\t# z\nc: 1":                       `{"a":"x\ty","b":"x\ty","c":1}`,
	"<<: [{a: 1, b: 1}, {a: 2, c: 2}]\nb: 3\n'<<': 4":                   `{"<<":4,"a":1,"b":3,"c":2}`,
	"{a: ::1, b: :80, c: http://h/?x=1}":                                `{"a":"::1","b":":80","c":"http://h/?x=1"}`,
	`{"a":"\ud83d\ude00\/", "b":'\ud83d\ude00'}`:                        `{"a":"😀/","b":"\\ud83d\\ude00"}`,
	"a: &größe x\u0085y\nb: *größe # \u2028c: 1":                        "{\"a\":\"x\u0085y\",\"b\":\"x\u0085y\"}",
	"a: [-, -,-] # \ufffd\nb: '[-, \x1b]'":                              `{"a":["-","-","-"],"b":"[-, \u001b]"}`,
}

// These are invalid, or mean something else to YAML.
func TestSloppyYAMLIsRefusedWithTheCause(t *testing.T) {
	for src, want := range map[string]string{
		"a: {b:1,c:5s}":       "a:1:6: YAML needs a space after this colon",
		"a: {b:[1]}":          "a:1:7: YAML needs a space after this colon",
		`a: {b:"x: y, z"}`:    "a:1:6: YAML needs a space after this colon",
		"{a:! x}":             "a:1:3: YAML needs a space after this colon",
		"a: [scp, f, host:]":  "a:1:13: YAML needs quotes around this text",
		"a: 'x'# comment":     "a:1:7: YAML needs a space before a comment",
		"a: [printf, %s]":     "a:1:13: YAML needs quotes around this text",
		"a:\n  b: {\nc: 1}":   "a:3:2: YAML needs a line within braces indented",
		"a: ,":                "a:1:4: YAML needs quotes around this text",
		"a: # comment\n[1]\n": "a:2:1: expected a key with a colon and a space. If this is the value of the key before it, YAML needs it indented",
		"a:\n  \tb: 1":        "a:2:3: this tab does not count as indentation; YAML needs spaces",
	} {
		if v, err := ParseYAML("a", []byte(src)); err == nil || err.Error() != want {
			t.Errorf("%q gives %s, error %v; want %s", src, v.JSON(), err, want)
		}
	}
}

func TestExclamationMarkNeverVanishes(t *testing.T) {
	for _, src := range []string{
		"!", "--- !\n", "a: 1\n--- !", "a: !", "a: ! x", "a: !\tx", "a: ! # c", "a: !\r\nb: 1", "a: ! 1", "a: ! 'x'", `a: ! "x"`, "a: ! |\n  x", "a: !\n  x",
		"- !\n- x", "- ! test -e f", "- !test -e f", "- ! ! x", "- !! x", "- !<!> x", "- ! [ -e f ]", "- ! [ -e f ] && x", "- ! [[ -e f ]]", `- ! "$X" -q`,
		"- !(x)", "- !/bin/x", "- !a!b", `- !"x"`, "- ! { x; }", "- ! grep a: f", "- ! grep 'a: b' f",
		"[!]", "[! ]", "[!, x]", "[x, !]", "[x,!,y]", "[x, ! , y]", "[x, ! -e, y]", "[x, !=, y]", "[x, !\n]", "[x, !, -]",
		"{a: !}", "{a: !, b: 1}", "{! a: 1}", "{!}", "! a: 1", "? !\n: 1", "a: !\n  b: 1", "a: !\n- 1", "a: &x ! y", "a: ! &x y", "- &x 1\n- ! *x", "<<: ! {a: 1}", "! <<: {a: 1}",
	} {
		v, err := ParseYAML("a", []byte(src))
		if err == nil || !strings.Contains(err.Error(), "second YAML document") && (!strings.Contains(err.Error(), "!") || !strings.Contains(err.Error(), "in quotes")) {
			t.Errorf("%q gives %s, error %v", src, v.JSON(), err)
		}
	}
	for _, src := range []string{`["!"]`, "- '! x'", "- test ! -e f", "[x !, y]", "- x\n  ! y", "- |\n  ! x", "a!: 1"} {
		if v, err := ParseYAML("a", []byte(src)); err != nil || !strings.Contains(v.JSON(), "!") {
			t.Errorf("%q gives %s, error %v", src, v.JSON(), err)
		}
	}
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
