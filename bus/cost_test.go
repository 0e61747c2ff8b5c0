//go:build !race

package bus

import "testing"

// An idle node does little else than this, four times a second for each node.
func TestCostOfAHeartbeat(t *testing.T) {
	beat := briefBeat()
	var data []byte
	var err error
	sending := testing.AllocsPerRun(100, func() { data, err = encodeHeartbeat(beat) })
	if err != nil {
		t.Fatal(err)
	}
	receiving := testing.AllocsPerRun(100, func() { _, err = decodeHeartbeat(beat.Node, data) })
	if err != nil || len(data) > 110 || sending > 4 || receiving > 11 {
		t.Errorf("%d bytes, %v allocations to send and %v to receive, %v", len(data), sending, receiving, err)
	}
}

func TestQueueOfFramesAllocatesNothing(t *testing.T) {
	m, frame := NewMessenger(nil, testCluster, "a@h"), make([]byte, 100)
	m.online.Store(true)
	m.maxFrame.Store(1 << 20)
	allocs := testing.AllocsPerRun(10, func() {
		for range 1000 {
			if err := m.Send("b@h", frame); err != nil {
				t.Fatal(err)
			}
		}
		m.unsent.reset()
	})
	if allocs > 0 {
		t.Errorf("1000 frames need %v allocations", allocs)
	}
}
