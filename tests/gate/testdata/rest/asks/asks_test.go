package asks

import (
	"os"
	"testing"
)

func TestAsks(t *testing.T) { t.Log(os.Geteuid()) }
