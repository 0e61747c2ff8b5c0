package proc

import (
	"context"
	"testing"
	"testing/synctest"
)

func TestWaitingAndDemonitorGroup(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fabric) {
		a := f.start(n1, func(o *Options) { o.Mailbox.Messages = 2 })
		inProcess(t, a, func(ctx context.Context, self *Self) {
			self.MonitorGroup("g")
			_ = self.Join("g") // sends Joined
			self.DemonitorGroup("g")
			self.Leave("g")
			for i := range 5 {
				_ = self.Send(ctx, self.PID(), i)
			}
			_ = self.Send(ctx, Name{Name: "nobody"}, 0)
			synctest.Wait()
			if waiting, dropped := len(self.box.queue)-self.box.head, a.Stats().Dropped; waiting != 3 || dropped != 3 || a.Stats().NoProcess != 1 {
				t.Errorf("%d messages wait, and %d were dropped; %+v", waiting, dropped, a.Stats())
			}
		})
	})
}
