package sim

const fileLeaseClock = "internal/host/leaseclock/clock_linux.go"

// slewTeeth trust a clock whose speed a time service can change.
var slewTeeth = []tooth{
	{name: "slew: timers allow only for the length of a tick", pkg: "tests/sim", by: "TestLeaseIsSafeUnderAnySlew", edits: []edit{
		{"internal/slew/slew.go", "MaxPercent = 23", "MaxPercent = 10"},
	}},
	{name: "slew: leases use CLOCK_BOOTTIME", pkg: "internal/host/leaseclock", by: "TestClockCountsSuspendsButNoSlew", edits: []edit{
		{fileLeaseClock, "c.read(unix.CLOCK_MONOTONIC_RAW) + known", "boot"},
	}},
	{name: "slew: leases miss a suspend", pkg: "internal/host/leaseclock", by: "TestClockCountsSuspendsButNoSlew", edits: []edit{
		{fileLeaseClock, "_RAW) + known", "_RAW)"},
	}},
	{name: "slew: the server knows the age of the bucket", pkg: "tests/sim/singleton", by: "TestFastServerCausesNoSecondCopy", edits: []edit{
		{inCandidate + "view.go", "age-slew.Elapsed(age)", "0"},
	}},
	{name: "slew: the server knows the age of the term", pkg: "tests/sim/singleton", by: "TestFastServerCausesNoSecondCopy", edits: []edit{
		{inCandidate + "view.go", "slew.Elapsed(max(l.TermAge, 0))", "max(l.TermAge, 0)"},
	}},
}
