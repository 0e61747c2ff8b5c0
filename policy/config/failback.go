package config

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

func failback(f *policy.Failback) field {
	return block([]key{
		{"delay", duration((*time.Duration)(&f.Delay), 0), "The app [moves back](apps.md#when-does-an-app-move-back) when the better node has been up for this long."},
		{"healthy_for", duration((*time.Duration)(&f.HealthyFor), 0), "The better node must have had a good connection for this long."},
		{"window", window(&f.Window), "The app moves back only in this part of the day, such as `02:00-05:00`. The times are UTC."},
		{"max_per_hour", optionalInteger(&f.MaxPerHour, 1, policy.FailbacksMax), "The app moves back at most so often in an hour."},
	}).printIfUnset(func() bool { return *f == policy.Failback{} }, "")
}

func window(dst *policy.Window) field {
	return bind(dst, "string", quoteIfSet, func(d *decoder, v tree.Value, _ string) policy.Window {
		text := d.text(v, "a part of the day such as 02:00-05:00")
		w, err := policy.ParseWindow(text)
		if err != nil && text != "" {
			d.errorf(v.At, "%v", err)
		}
		return w
	})
}
