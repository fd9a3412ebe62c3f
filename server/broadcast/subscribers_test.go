package broadcast

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSubscriptionOfAFailedNodeExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := newBroker(t, shards{}, "")
		b.serveSubscribe("failed", []byte{byte(wantFeed)}, func([]byte) {})
		for _, want := range []bool{true, false} {
			time.Sleep(2 * time.Second)
			b.updateWants()
			if got := b.wants.Load()&wantFeed != 0; got != want {
				t.Errorf("subscribed = %v, want %v", got, want)
			}
		}
	})
}
