package voters

import "testing"

func TestOnlyAWrongConfigurationCantPass(t *testing.T) {
	for m, want := range map[Mixup]bool{
		{Dialed: "c", Reached: "b"}: true,
		{Dialed: "c"}:               true,
		{Dialed: "10.0.0.3", Reached: "10.0.0.2", Founded: true}: true,
		{Dialed: "10.0.0.3", Reached: "10.0.0.2"}:                false,
		{Dialed: "localhost", Reached: "localhost"}:              false,
	} {
		if m.MayPass() != want {
			t.Errorf("%+v: want %v", m, want)
		}
	}
}
