package unit

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/resource/service"
)

// routine matches what systemd says at each end of a unit. It would push the cause out of the app's last lines.
var routine = lazy.Compile(`^Failed to start |: (Failed with result|Consumed .* CPU time|Deactivated successfully|Control process exited|Can't open PID file .*\(yet\?\))`)

// quickStop is how long the lines of a stop may wait for its end.
const quickStop = time.Second

// followJournal prints the unit's journal from now on. end() prints the last lines: journalctl gets them up to 250 ms late.
// For a daemon it waits at most a second, because the next copy waits too. The end of the stand-in then kills journalctl.
// A job gets more time: its last lines may be its whole output.
func followJournal(name string, kind service.Kind) (end func()) {
	from := "--since=" + time.Now().UTC().Format("2006-01-02 15:04:05.000000 UTC")
	read := func(ctx context.Context, flags ...string) {
		cmd := exec.CommandContext(ctx, "/bin/journalctl", append(flags, from, "--unit="+name, "--boot", "--all", "--output=json", "--output-fields=MESSAGE,_PID")...)
		out, err := cmd.StdoutPipe()
		if err != nil || cmd.Start() != nil {
			return
		}
		for entries := json.NewDecoder(out); ; {
			var e map[string]json.RawMessage
			if entries.Decode(&e) != nil {
				_, _ = cmd.Process.Kill(), cmd.Wait()
				return
			}
			var text string
			var raw []byte
			if json.Unmarshal(e["MESSAGE"], &text) != nil && json.Unmarshal(e["MESSAGE"], &raw) == nil { // it is not plain UTF-8
				text = string(raw)
			}
			if string(e["_PID"]) != `"1"` || !routine.MatchString(text) {
				fmt.Println(text)
			}
			from = "--after-cursor=" + strings.Trim(string(e["__CURSOR"]), `"`)
		}
	}
	following, cancel := context.WithCancel(context.Background())
	done := async.Go(func() {
		read(following, "--follow", "--no-tail")
		// The stop signal goes to the whole process group, and has ended the first journalctl. Most stops need no second one.
		if async.Sleep(following, quickStop) {
			read(following, "--follow", "--no-tail")
		}
		if kind == service.Job {
			syncJournal()
		}
		read(context.Background())
	})
	return func() {
		cancel()
		patience := time.Second
		if kind == service.Job {
			patience = 5 * time.Second
		}
		async.ReceiveWithin(context.Background(), done, patience)
	}
}

// syncJournal waits until journald has stored the lines that it has got. It does not wait for a slow disk.
func syncJournal() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = exec.CommandContext(ctx, "/bin/journalctl", "--sync").Run()
}
