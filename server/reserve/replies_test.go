package reserve

import "testing"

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
