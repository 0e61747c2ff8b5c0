package machinetest

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/status"
)

func TestANodeWithoutTheGoCodeOfAnAppIsNamed(t *testing.T) {
	for _, kind := range []standby.Kind{standby.InGo, ""} {
		c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
		c.node("n1").what, c.node("n2").what, c.node("n3").what = &standby.What{Kind: kind}, &standby.What{Kind: kind}, &standby.What{}
		c.bootAll()
		c.run(5 * time.Second)
		var want []status.Difference
		if kind == standby.InGo {
			want = append(want, status.Difference{Node: c.node("n3").name, Name: "Go code", Lacks: true})
		}
		if got := c.node("n2").m.Status().Apps[0].Differences; !slices.Equal(got, want) {
			t.Errorf("with the kind %q: got %+v", kind, got)
		}
	}
}
