package config

// This file suggests a unit for a duration that lacks one. Whether a value fits may depend on other keys,
// so it tries each unit on the real files.

import (
	"slices"
	"strconv"
	"strings"
)

// bareNumber is a number in the place of a duration.
type bareNumber struct {
	at   Position
	text string
}

// These limits bound the time for the trials.
const (
	trialsMax    = 8
	trialSizeMax = 64 << 10 // bytes of all files
)

// readOnce returns a Reader that remembers each file, which may be a pipe.
func readOnce(read Reader) Reader {
	contents := map[string][]byte{}
	return func(path string) ([]byte, error) {
		if src, known := contents[path]; known {
			return src, nil
		}
		src, err := read(path)
		if err == nil {
			contents[path] = src
		}
		return src, err
	}
}

func (l *loader) suggestUnits(load func(trial bareNumber) *loader) {
	if l.size > trialSizeMax {
		return
	}
	for _, number := range l.unitless[:min(len(l.unitless), trialsMax)] {
		var fitting []string
		for _, unit := range []string{"ms", "s", "m"} {
			n, _ := strconv.ParseFloat(number.text, 64)
			if unit == "ms" && n < 100 || unit == "m" && len(fitting) > 0 { // few people mean these
				continue
			}
			if l.isCuredBy(load(bareNumber{number.at, number.text + unit}), number.at) {
				fitting = append(fitting, number.text+unit)
			}
		}
		for i, e := range l.errors {
			if e.Position == number.at && len(fitting) > 0 {
				l.errors[i].Hint = "write " + strings.Join(fitting, " or ")
			}
		}
	}
}

// isCuredBy reports whether a trial has no error at that place, and no new one elsewhere.
func (l *loader) isCuredBy(trial *loader, at Position) bool {
	for _, e := range trial.errors {
		if e.Position == at || !slices.ContainsFunc(l.errors, func(old Diagnostic) bool { return old.Position == e.Position }) {
			return false
		}
	}
	_, err := trial.config.Timing(trial.config.NATS.Server != "")
	return err == nil
}
