package main

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/regent/regent/policy/config"
)

func TestManPagesHaveTheCommandsAndTheKeys(t *testing.T) {
	files, err := sharedFiles(newRoot())
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"man1/regent.1": `regent\-apply(1)`, "man1/regent-apply.1": `\-y, \-\-yes`, "man1/regent-cookie-creds.1": `\-\-role ROLE`, "man5/regent.yaml.5": "apps.APP.stop.signal",
	} {
		r, err := gzip.NewReader(bytes.NewReader(files["man/"+name+".gz"]))
		if err != nil {
			t.Fatal(name, err)
		}
		if page, _ := io.ReadAll(r); !strings.Contains(string(page), want) {
			t.Errorf("%s lacks %s:\n%s", name, want, page)
		}
	}
}

// fitsSchema returns why a YAML text does not fit the schema.
func fitsSchema(t *testing.T) func(yaml string) error {
	doc, _ := jsonschema.UnmarshalJSON(bytes.NewReader(config.JSONSchema()))
	c := jsonschema.NewCompiler()
	_ = c.AddResource("schema.json", doc) // Compile reports it
	schema, err := c.Compile("schema.json")
	if err != nil {
		t.Fatal(err)
	}
	return func(yaml string) error {
		text, err := config.ToJSON(yaml)
		if err != nil {
			t.Fatal(err)
		}
		value, _ := jsonschema.UnmarshalJSON(bytes.NewReader(text))
		return schema.Validate(value)
	}
}

func TestSchemaAcceptsTheFilesOfTheManual(t *testing.T) {
	fits, valid := fitsSchema(t), 0
	pages, _ := filepath.Glob("../../docs/*.md")
	for _, page := range pages {
		text, _ := os.ReadFile(page)
		for _, block := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(string(text), -1) {
			c, err := config.Load(func(string) ([]byte, error) { return []byte(block[1]), nil }, "f.yaml")
			if err != nil {
				continue // a part of a file, or the file of another program
			}
			for _, yaml := range []string{block[1], c.YAML()} {
				if err := fits(yaml); err != nil {
					t.Errorf("%s:\n%s%v", page, yaml, err)
				}
			}
			valid++
		}
	}
	if valid < 10 {
		t.Errorf("only %d files", valid)
	}
	for _, yaml := range []string{"app: {}", "lease: 3", "apps: {web: {comand: [x]}}", "apps: {web: {nodes: any}}", "apps: {web: {type: forever}}", "apps: {web: {health: {htp: x}}}", "remote_apply: maybe"} {
		if fits(yaml) == nil {
			t.Errorf("the schema accepts %s", yaml)
		}
	}
}
