// Package lazy (not for users) compiles a regular expression at its first use.
//
// regent has hundreds of them, and a node starts a helper process for each app. Most processes need only a few.
package lazy

import (
	"errors"
	"regexp"
	"sync"
)

// Regexp has those methods of [regexp.Regexp] that regent uses. They may be called from any goroutine.
type Regexp struct {
	text     string
	once     sync.Once
	compiled *regexp.Regexp
}

// all lets a test find a bad pattern, which would otherwise panic only when it is used.
var all []*Regexp

// Compile is only for the variables of a package.
func Compile(text string) *Regexp {
	r := &Regexp{text: text}
	all = append(all, r)
	return r
}

// CheckAll compiles the patterns of all packages in this program, and returns their number.
func CheckAll() (count int, failures error) {
	for _, r := range all {
		_, err := regexp.Compile(r.text)
		failures = errors.Join(failures, err)
	}
	return len(all), failures
}

func (r *Regexp) get() *regexp.Regexp {
	r.once.Do(func() { r.compiled = regexp.MustCompile(r.text) })
	return r.compiled
}

func (r *Regexp) MatchString(s string) bool {
	return r.get().MatchString(s)
}

func (r *Regexp) Match(b []byte) bool {
	return r.get().Match(b)
}

func (r *Regexp) FindString(s string) string {
	return r.get().FindString(s)
}

func (r *Regexp) FindStringSubmatch(s string) []string {
	return r.get().FindStringSubmatch(s)
}

func (r *Regexp) FindStringSubmatchIndex(s string) []int {
	return r.get().FindStringSubmatchIndex(s)
}

func (r *Regexp) FindAllString(s string, n int) []string {
	return r.get().FindAllString(s, n)
}

func (r *Regexp) FindAllStringSubmatch(s string, n int) [][]string {
	return r.get().FindAllStringSubmatch(s, n)
}

func (r *Regexp) FindAllStringSubmatchIndex(s string, n int) [][]int {
	return r.get().FindAllStringSubmatchIndex(s, n)
}

func (r *Regexp) Find(b []byte) []byte {
	return r.get().Find(b)
}

func (r *Regexp) FindSubmatch(b []byte) [][]byte {
	return r.get().FindSubmatch(b)
}

func (r *Regexp) FindAllSubmatch(b []byte, n int) [][][]byte {
	return r.get().FindAllSubmatch(b, n)
}

func (r *Regexp) ReplaceAllString(s, with string) string {
	return r.get().ReplaceAllString(s, with)
}

func (r *Regexp) ReplaceAllStringFunc(s string, with func(string) string) string {
	return r.get().ReplaceAllStringFunc(s, with)
}

func (r *Regexp) Split(s string, n int) []string {
	return r.get().Split(s, n)
}

func (r *Regexp) FindAllIndex(b []byte, n int) [][]int {
	return r.get().FindAllIndex(b, n)
}

func (r *Regexp) ReplaceAllLiteralString(s, with string) string {
	return r.get().ReplaceAllLiteralString(s, with)
}
