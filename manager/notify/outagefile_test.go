package notify

import (
	"testing"
	"time"

	"github.com/regent/regent/policy/audit/incident"
	"github.com/regent/regent/policy/trouble"
)

func TestAnOutageThatWasSentOutlastsARestart(t *testing.T) {
	o := Options{Name: "default", Dir: t.TempDir()}
	first := newIncidentSender(newCourier(o))
	first.outage = &incident.Outage{Since: time.Now(), ID: "a-1", Told: trouble.Critical}
	first.saveOutage()

	second := newIncidentSender(newCourier(o))
	if second.outage == nil || second.outage.ID != "a-1" {
		t.Fatalf("the next process has %+v", second.outage)
	}
	if m, ok := second.outage.Message(nil, time.Now()); ok {
		t.Errorf("it repeats %+v", m)
	}
	second.forgetOutage()
	if third := newIncidentSender(newCourier(o)); third.outage != nil {
		t.Errorf("after the end, a process has %+v", third.outage)
	}
}
