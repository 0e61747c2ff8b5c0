package unit

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/policy/trouble"
)

// remarkTimer warns if a systemd timer is meant to start the unit, but its app is no job. It gets the last warning, and returns the present one.
func (k Keeper) remarkTimer(ctx context.Context, last string) (warning string) {
	if k.Schedule.IsSet() {
		return ""
	}
	var timer string
	if withService(ctx, k.Unit, systemd.WorkMax, func(s conn) (err error) { timer, err = s.timer(); return err }) != nil {
		return last
	}
	t := trouble.Trouble{Kind: trouble.Timer, Advice: "Add the key schedule to the app. If the unit should run all the time, mask or remove the timer"}
	if timer != "" {
		t.Text = fmt.Sprintf("%s triggers %s, but the app has no schedule, so regent starts the unit at once, and again when it ends", timer, k.Unit)
	}
	k.Remark(t)
	warning = t.Sentence()
	if warning != last && warning != "" {
		k.Log.Warn(warning)
	}
	return warning
}

// timer returns a timer that triggers the unit, or "". systemd loads a disabled timer only when it is asked for its name.
func (s conn) timer() (string, error) {
	own, err := s.settings()
	if err != nil {
		return "", err
	}
	for _, name := range append(systemd.Property[[]string](own, "TriggeredBy"), strings.TrimSuffix(s.Name, ".service")+".timer") {
		if !strings.HasSuffix(name, ".timer") {
			continue
		}
		triggers, err := systemd.UnitProperty[[]string](s.Other(name), "Triggers") // a missing or masked timer has none
		if err != nil || slices.Contains(triggers, s.Name) {
			return name, err
		}
	}
	return "", nil
}
