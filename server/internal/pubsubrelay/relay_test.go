package pubsubrelay

import (
	"context"
	"testing"

	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/pubsub"
)

type discardingClient struct{}

func (discardingClient) Send([]byte) {}
func (discardingClient) Proto() int  { return 2 }

func newHub() *pubsub.Hub {
	return pubsub.NewHub(pubsub.Options{Charge: func(int64) {}, ChargeRemote: func(int64) {}, Spread: func([]byte) {}})
}

func TestOnlyValidSubscriberReportsAreAcknowledged(t *testing.T) {
	local, remote := newHub(), newHub()
	relay := New(local, new(membership.Membership), Options{})
	serve := func(update []byte) (accepted bool) {
		relay.serveSubscribers("peer", update, func(reply []byte) { accepted = len(reply) > 0 })
		return accepted
	}
	if serve([]byte{0xff}) {
		t.Error("a malformed report was acknowledged")
	}

	remote.NewSubscriber(discardingClient{}).Add(pubsub.Channels, "news")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	remote.Report(ctx, pubsub.NewFlusher(), func(update []byte) bool {
		if !serve(update) {
			t.Error("a valid report was rejected")
			stop()
		} else if local.Cluster().Count(false, []byte("news")) == 1 {
			stop()
		}
		return true
	})
}
