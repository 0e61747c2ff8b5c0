package main

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

// repository has the files that the packages leave out, such as the source and the pages for developers.
const repository = "https://github.com/regent/regent/blob/main/"

// manualPatterns name the files of the manual. README.md is its index.
// The examples are named by type, because a run of one leaves a cookie beside them.
var manualPatterns = []string{
	"README.md", "CHANGELOG.md", "SECURITY.md", "LICENSE",
	"docs/*.md", "docs/pictures/*.png", "docs/schema/*.json", "packaging/monitoring/*.yaml", "packaging/monitoring/*.json",
	"examples/*/*.md", "examples/*/*.yaml", "examples/*/*.config", "examples/*/*.go", "examples/*/*.mjs", "examples/*/package.json",
	"examples/*/*.py", "examples/*/*.service", "examples/*/*.cron", "examples/*/Dockerfile",
}

// writeManual copies the manual to dir. Each file keeps its path, so the links between them still work.
func writeManual(dir string) error {
	var files []string
	for _, pattern := range manualPatterns {
		found, err := filepath.Glob(pattern)
		if err != nil {
			return err
		}
		files = append(files, found...)
	}
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if path.Ext(file) == ".md" {
			content = []byte(linkToRepository(file, string(content), files))
		}
		target := filepath.Join(dir, file)
		if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(target, content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// relativeLink matches a link to a file of the repository, up to its anchor.
var relativeLink = regexp.MustCompile(`\]\([\w./-]+[#)]`)

// linkToRepository changes the links of a page that lead to none of the files, and to none of their directories.
func linkToRepository(page, text string, files []string) string {
	return relativeLink.ReplaceAllStringFunc(text, func(link string) string {
		end := len(link) - 1
		target := path.Join(path.Dir(page), link[len("]("):end])
		for _, file := range files {
			if file == target || strings.HasPrefix(file, target+"/") {
				return link
			}
		}
		if _, err := os.Stat(target); err != nil {
			return link // code that only looks like a link
		}
		return "](" + repository + target + link[end:]
	})
}
