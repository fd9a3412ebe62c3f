package shard_test

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/reserve"
)

// turnLog is a command.Recipient that grants and records every turn.
type turnLog []int64

func (*turnLog) ExpectReply() int64 { return reserve.ShortReply }

func (l *turnLog) RequestReplyTurn(bytes int64, wake func(bool)) {
	*l = append(*l, bytes)
	wake(true)
}

func TestForwardedReadTakesOneTurnForAllItsParts(t *testing.T) {
	suite.Virtual(t, func(t *testing.T) {
		f, k := newSingleLeaderFake(t)
		f.feature.Store(meta.FeatureRelease8)
		for _, n := range f.nodes {
			n.ks.SetMaxMemory(64 << 20)
		}
		var turns turnLog
		c, long := f.client(1), strings.Repeat("x", 100_000)
		c.call.Budget.Own.Recipient = &turns
		if c.look("MGET", k[0], k[1]); len(turns) != 0 {
			t.Errorf("a short reply took the turns %v", turns)
		}
		f.client(0).do("MSET", k[0], long, k[1], long)
		if got := c.look("MGET", k[0], k[1]); got != "*2"+strings.Repeat(" $100000 "+long, 2) {
			t.Errorf("got %.80s", got)
		}
		if len(turns) != 1 || turns[0]/1000 != 200 {
			t.Errorf("the turns are %v, want one of 200 kB", turns)
		}
	})
}
