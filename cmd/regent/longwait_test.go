package main

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/scope"
)

// The owner and its only witness are lost, and then the third node returns.
func TestWhyNamesTheEndOfALongWait(t *testing.T) {
	scope.Slow(t)
	tell(t, webOnThree, func(s *story) {
		s.Nodes["n3@h"].Stop()
		time.Sleep(5 * time.Second)
		s.Nodes["n1@h"].Link.Cut()
		s.Nodes["n2@h"].Link.Cut()
		s.Boot("n3@h")
		time.Sleep(30 * time.Second)
		const words = "the wait can last until "
		_, rest, _ := strings.Cut(s.does("why web", 0, "Too few witnesses", words), words)
		text, _, _ := strings.Cut(rest, ".")
		end, err := time.ParseInLocation(status.TimeFormat, text, time.Local)
		if err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(time.Until(end) - time.Second)
		s.runs("web", "")
		time.Sleep(3 * time.Second)
		s.runs("web", "n3@h")
	})
}
