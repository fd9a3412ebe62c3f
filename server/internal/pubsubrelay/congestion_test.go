package pubsubrelay

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/server/internal/admit"
)

func TestPublishersWaitUntilANoticeEndsOrExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c congestion
		for _, end := range []func(){func() { c.serveCongested("a", nil, nil) }, func() { time.Sleep(noticeLifetime) }} {
			c.serveCongested("a", []byte{1}, nil)
			ticket := c.PeerCongestion().Wait(func(admit.State) {})
			if !ticket.Waiting() {
				t.Error("publishers do not wait")
			}
			end()
			if synctest.Wait(); ticket.Waiting() || c.PeerCongestion() != nil {
				t.Error("publishers still wait")
			}
		}
	})
}
