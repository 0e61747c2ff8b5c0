package embedded_test

import (
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/embedded"
	"github.com/regent/regent/embedded/internal/natsd"
	"github.com/regent/regent/tests/kit/embeddedtest"
)

func TestVoterOnAnUnknownServerTouchesNothing(t *testing.T) {
	defer func(before []string) { natsd.Tested = before }(natsd.Tested)
	natsd.Tested = []string{"2.1.0"}
	o := embeddedtest.Options(t, "n1@test")
	s, err := embedded.Start(t.Context(), o)
	if err == nil {
		s.Close()
		t.Fatal("the voter has started")
	}
	if files, _ := os.ReadDir(o.DataDir); len(files) > 0 || !strings.Contains(err.Error(), "go get github.com/nats-io/nats-server/v2@v2.1.0") {
		t.Errorf("files %v: %v", files, err)
	}
}
