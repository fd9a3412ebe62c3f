package reserve

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/server/internal/admit"
)

// emptyNode is the Limit of a node with 1 GiB of free memory.
type emptyNode struct{ Limit }

func (emptyNode) MaxMemory() int64 { return 1 << 30 }
func (emptyNode) Over() int64      { return -1 << 30 }

func TestFullPeerLimitsTheRepliesOfAnEmptyNode(t *testing.T) {
	p := NewPool(emptyNode{})
	if got := p.ReplyAllowance(); got <= ShortReply {
		t.Errorf("without peers, the allowance is %d", got)
	}
	p.SetPeerRoom(0)
	if allowance, lane := p.ReplyAllowance(), p.replyCapacity(); allowance != ShortReply || lane != ReplyLane.Of(1<<30) {
		t.Errorf("with a full peer, the allowance is %d and a lane holds %d", allowance, lane)
	}
}

func TestAwaitSentWaitsOnlyForRepliesThatExist(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(emptyNode{})
		p.SetPeerRoom(0)
		size := p.replyCapacity()
		waited := func() time.Duration {
			began := time.Now()
			p.AwaitSent(size)
			return time.Since(began)
		}
		unbuilt, built, stalled := p.NewReplyTurn(size), p.NewReplyTurn(size), p.NewReplyTurn(size)
		if !unbuilt.TryTake() || waited() != 0 {
			t.Error("a request that has not run causes a wait")
		}
		built.Take()
		time.AfterFunc(time.Millisecond, built.Release)
		if got := waited(); got != time.Millisecond {
			t.Errorf("waited %v for a reply that was sent after 1ms", got)
		}
		stalled.Take()
		if got := waited(); got != admit.Reply.Turn {
			t.Errorf("waited %v for a client that does not read", got)
		}
	})
}

func TestTurnsAreLongerWhileManyRepliesAreStalled(t *testing.T) {
	withFullNode(t, func(t *testing.T, n *fakeNode) {
		// next returns how long a reply that fills a lane waits for its turn. Nobody reads the reply.
		var unread []*ReplyTurn
		next := func() time.Duration {
			began, granted, turn := time.Now(), make(chan struct{}), n.NewReplyTurn(n.replyCapacity()+1)
			turn.Request(func(bool) { close(granted) })
			<-granted
			unread = append(unread, turn)
			return time.Since(began)
		}
		expect := func(waits ...time.Duration) {
			t.Helper()
			for i, want := range waits {
				if got := next(); got != want {
					t.Errorf("reply %d waited %v, want %v", i, got, want)
				}
			}
			for _, turn := range unread {
				turn.Release()
			}
		}

		expect(0, admit.Reply.Turn, admit.StalledReply.Turn)
		expect(0, admit.Reply.Turn) // the stalled replies have been released
	})
}
