package calendar

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/adhocore/gronx"

	"github.com/regent/regent/internal/lazy"
)

// set has one bit for each value of a field.
type set uint64

func (s set) has(n int) bool { return s&(1<<n) != 0 }

// field is one of the five fields. gronx says which values it has. gronx also accepts much that cron
// refuses, such as a month as a minute, so the form is checked here first.
type field struct {
	name      string
	segment   int // its number in gronx
	low, high int
	names     []string              // of the values from low on
	moment    func(n int) time.Time // a time at which the field has the value n
}

const weekdaySegment = 5

var fields = [5]field{
	{"minute", 1, 0, 59, nil, func(n int) time.Time { return in2000(1, 1, 0, n) }},
	{"hour", 2, 0, 23, nil, func(n int) time.Time { return in2000(1, 1, n, 0) }},
	{"day of month", 3, 1, 31, nil, func(n int) time.Time { return in2000(1, n, 0, 0) }},
	{"month", 4, 1, 12, strings.Fields("jan feb mar apr may jun jul aug sep oct nov dec"), func(n int) time.Time { return in2000(n, 1, 0, 0) }},
	{"day of week", weekdaySegment, 0, 7, strings.Fields("sun mon tue wed thu fri sat"), func(n int) time.Time { return in2000(1, 2+n, 0, 0) }},
}

func in2000(month, day, hour, minute int) time.Time {
	return time.Date(2000, time.Month(month), day, hour, minute, 0, 0, time.UTC)
}

func (f field) parse(text string) (values set, err error) {
	items := strings.Split(text, ",")
	for i := range items {
		if items[i], err = f.inNumbers(items[i]); err != nil {
			return 0, err
		}
	}
	list := strings.Join(items, ",")
	var checker gronx.SegmentChecker
	for n := f.low; n <= f.high; n++ {
		checker.SetRef(f.moment(n))
		if due, err := checker.CheckDue(list, f.segment); err != nil {
			return 0, f.invalid(text)
		} else if due {
			values |= 1 << n
		}
	}
	if f.segment == weekdaySegment {
		values &^= 1 << 7 // Sunday is in the set as 0
	}
	return values, nil
}

var itemForm = lazy.Compile(`^(?:\*|(\w+)(?:-(\w+))?)(?:/(\d{1,6}))?$`)

// inNumbers checks one item of a list, and returns it as FROM-TO/STEP.
func (f field) inNumbers(item string) (string, error) {
	m := itemForm.FindStringSubmatch(item)
	if m == nil {
		return "", f.invalid(item)
	}
	from, to, step := f.low, f.high, 1
	if m[1] != "" {
		from, to = f.value(m[1]), f.value(m[1])
	}
	if m[2] != "" {
		to = f.value(m[2])
	}
	if m[3] != "" {
		step, _ = strconv.Atoi(m[3])
	}
	the := fmt.Sprintf("the %s %.30q", f.name, item)
	switch {
	case min(from, to) < f.low, max(from, to) > f.high:
		return "", f.invalid(item)
	case step == 0:
		return "", &Error{the + " has a step of zero", "write a step of 1 or more, such as */5"}
	case m[1] != "" && m[2] == "" && m[3] != "":
		return "", &Error{the + " has a step, but no range", fmt.Sprintf("write %d-%d/%d", from, f.high, step)}
	case from > to && to == 0 && f.segment == weekdaySegment:
		return "", &Error{the + " is a range that runs backwards", fmt.Sprintf("write %d-7, where 7 is Sunday", from)}
	case from > to:
		return "", &Error{the + " is a range that runs backwards", fmt.Sprintf("write two ranges, such as %d-%d,%d-%d", from, f.high, f.low, to)}
	}
	return fmt.Sprintf("%d-%d/%d", from, to, step), nil
}

// value returns -1 for a word that is neither a number nor a name.
func (f field) value(word string) int {
	if i := slices.Index(f.names, strings.ToLower(word)); i >= 0 {
		return f.low + i
	}
	if n, err := strconv.Atoi(word); err == nil {
		return n
	}
	return -1
}

func (f field) invalid(item string) error {
	values := fmt.Sprintf("%d to %d", f.low, f.high)
	if f.names != nil {
		values += fmt.Sprintf(" or %s to %s", f.names[0], f.names[len(f.names)-1])
	}
	return &Error{fmt.Sprintf("invalid %s %.30q", f.name, item), "write " + values + ", or a form such as *, */2, 1-5 or 1,3"}
}

// longStep explains a step such as */90, which does not mean every 90 minutes.
func (f field) longStep(text string) *Error {
	if step, _ := strconv.Atoi(strings.TrimPrefix(text, "*/")); step > f.high-f.low+1 {
		return &Error{
			fmt.Sprintf("the %s %s means only %[1]s %[3]d, because a step counts within its field", f.name, text, f.low),
			fmt.Sprintf("write %d, or list the times", f.low),
		}
	}
	return nil
}
