package bus

import (
	"errors"
	"strings"
	"testing"

	"github.com/regent/regent/policy/machine"
)

func TestProofOfDeathRoundTrip(t *testing.T) {
	want := machine.Certified{Node: "node1@lxw", Session: "s", Process: "a", Rev: 7}
	data := encodeDeath(want)
	if text := `{"v":1,"node":"node1@lxw","session":"s","agent":"a","revision":7}`; string(data) != text {
		t.Errorf("%s, want %s", data, text)
	}
	if got, err := decodeDeath("node1@lxw", data); err != nil || got != want {
		t.Errorf("%+v, %v", got, err)
	}
	newer := strings.Replace(string(data), `"v":1`, `"v":2,"why":"it was tired"`, 1)
	if got, err := decodeDeath("node1@lxw", []byte(newer)); err != nil || got != want {
		t.Errorf("of a newer version: %+v, %v", got, err)
	}
}

func TestMalformedProofsOfDeathAreRefused(t *testing.T) {
	for name, text := range map[string]string{
		"empty": "", "not JSON": "\x00", "list": "[]", "cut": `{"v":1,"node":"n@h"`, "two": `{"v":1,"node":"n@h","session":"s","agent":"a","revision":7} {}`,
		"no version": `{"node":"n@h","session":"s","agent":"a","revision":7}`, "other node": `{"v":1,"node":"o@h","session":"s","agent":"a","revision":7}`,
		"no session": `{"v":1,"node":"n@h","agent":"a","revision":7}`, "no agent": `{"v":1,"node":"n@h","session":"s","revision":7}`,
		"no revision": `{"v":1,"node":"n@h","session":"s","agent":"a"}`, "negative": `{"v":1,"node":"n@h","session":"s","agent":"a","revision":-1}`,
		"long": `{"v":1,"node":"n@h","session":"` + strings.Repeat("s", 65) + `","agent":"a","revision":7}`, "huge": strings.Repeat(" ", deathBytesMax+1),
	} {
		if got, err := decodeDeath("n@h", []byte(text)); !errors.Is(err, errDeath) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

// Decoding must either fail, or return a value that survives an encode/decode round trip.
func FuzzDecodeDeath(f *testing.F) {
	f.Add([]byte(`{"v":1,"node":"n@h","session":"s","agent":"a","revision":7}`))
	f.Add([]byte(`{"v":1}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := decodeDeath("n@h", data)
		if err != nil {
			return
		}
		again := encodeDeath(c)
		if got, err := decodeDeath("n@h", again); err != nil || got != c {
			t.Errorf("%+v, %v, want %+v", got, err, c)
		}
	})
}
