//go:build linux

package install

import "testing"

func TestUnitWithATimerNeedsASchedule(t *testing.T) {
	t.Parallel()
	const daily = "\n[Timer]\nOnCalendar=daily"
	m := alone(t, "active: {unit: active.service}\ndisabled: {unit: disabled.service}\nplain: {unit: plain.service}\njob: {unit: job.service, schedule: '@daily'}",
		"active.service\n"+sleeper, "nightly.timer"+daily+"\nUnit=active.service",
		"disabled.service\n"+sleeper, "disabled.timer"+daily,
		"plain.service\n"+sleeper,
		"job.service\n[Service]\nType=oneshot\nExecStart=/bin/true", "job.timer"+daily)
	m.asRoot(t, "systemctl start nightly.timer job.timer regent")
	const warned = `echo "<$(sudo regent status --check | grep -o '[a-z]*.timer triggers' | sort | xargs)>"`
	m.awaits(t, warned, "<disabled.timer triggers nightly.timer triggers>")
	m.asRoot(t, "systemctl stop nightly.timer; rm /etc/systemd/system/nightly.timer; systemctl daemon-reload")
	m.awaits(t, warned, "<disabled.timer triggers>")
}
