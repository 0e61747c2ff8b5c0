// Package lacks keeps all that a machine lacks for an app in one error, so that people can repair it in one go.
package lacks

import (
	"fmt"
	"slices"
	"strings"
)

// list has at least two errors, and none of them is a list.
type list []error

func (l list) Unwrap() []error { return l }

func (l list) Error() string {
	var texts []string
	for _, err := range l {
		texts = append(texts, err.Error())
	}
	return strings.Join(texts, ". Also: ")
}

// Join is like errors.Join, but its text has one line, and says nothing twice.
func Join(errs ...error) error {
	var all list
	for _, joined := range errs {
		for _, err := range Split(joined) {
			if !slices.ContainsFunc(all, func(earlier error) bool { return earlier.Error() == err.Error() }) {
				all = append(all, err)
			}
		}
	}
	switch len(all) {
	case 0:
		return nil
	case 1:
		return all[0]
	}
	return all
}

// Of says which member of a group has these lacks.
func Of(member string, err error) error {
	all := Split(err)
	for i := range all {
		all[i] = fmt.Errorf("%s: %w", member, all[i])
	}
	return Join(all...)
}

// briefMax leaves room for the name of an app in the 512 bytes that a heartbeat has for an error.
const briefMax = 470

// Brief returns a text that fits into a heartbeat. A long list loses the ways out, and then its last entries.
func Brief(err error) string {
	all, text := Split(err), err.Error()
	if len(all) == 1 {
		return text
	}
	var causes []string
	for _, lack := range all {
		cause, _, _ := strings.Cut(lack.Error(), ". ")
		causes = append(causes, cause)
	}
	for shown := len(causes); shown > 0 && len(text) > briefMax; shown-- {
		text = strings.Join(causes[:shown], "; ")
		if shown < len(causes) {
			text += fmt.Sprintf("; and %d more", len(causes)-shown)
		}
		text += ". To see what to do, run: regent doctor"
	}
	return text
}

// Split undoes Join.
func Split(err error) []error {
	switch err := err.(type) {
	case nil:
		return nil
	case list:
		return slices.Clone(err)
	}
	return []error{err}
}
