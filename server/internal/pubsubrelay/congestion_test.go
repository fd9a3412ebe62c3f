package pubsubrelay

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestPublishersWaitUntilANoticeEndsOrExpires(t *testing.T) {
	suite.Virtual(t, func(t *testing.T) {
		var c congestion
		for _, end := range []func(){func() { c.serveCongested("a", nil, nil) }, func() { time.Sleep(noticeLifetime) }} {
			if c.serveCongested("a", []byte{1}, nil); !c.PeerCongested() {
				t.Error("publishers do not wait")
			}
			if end(); c.PeerCongested() {
				t.Error("publishers still wait")
			}
		}
	})
}
