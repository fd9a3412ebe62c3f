package group

import (
	"errors"
	"math"

	"github.com/hashicorp/raft"
)

// A replica in memory whose fill breaks off has lost its state, but not what it has answered
// for: its term, its vote and where its log ends. So it stays a voter, as a witness:
//
//   - it votes as before, for candidates that have all that it has answered for
//   - it hears the leader's heartbeats, and counts for its lease
//   - it campaigns never, takes no entries, and nobody reads from it
//   - the next snapshot makes it whole, whatever that covers
//
// Without it two of three voters were gone for good when one was cut off while it was filled,
// and another died.
//
// A leader sends a snapshot once its own log has not what a follower asks for. So a witness says
// that its log is empty. Of entries that came while it was filled it says that it has none.

var errWholeLog = errors.New("an interrupted resync left the replica without data, and the leader did not restart the resync")

// refuse has Raft take in an AppendEntries request's term and leader, and answer that an
// entry before its entries is missing.
func (w *wire) refuse(rpc *raft.RPC, args *raft.AppendEntriesRequest) bool {
	if args.PrevLogEntry == 0 && args.Term >= w.group.raft().CurrentTerm() {
		// A leader that has the whole log begins with its first entry, again and again.
		rpc.Respond(nil, errMuted)
		w.group.fail(errWholeLog)
		return false
	}
	own := *args
	own.PrevLogEntry, own.Entries, own.LeaderCommitIndex = math.MaxUint64, nil, 0
	rpc.Command = &own
	w.answerAsWitness(rpc, false)
	return true
}

// answerAsWitness looks at the answer to an AppendEntries request when Raft gives it. If this
// replica is a witness by then, its log is empty, and it has taken no entries.
func (w *wire) answerAsWitness(rpc *raft.RPC, heartbeat bool) {
	w.amendAnswer(rpc, func(resp *raft.AppendEntriesResponse) {
		if w.group.witness.Load() {
			resp.LastLog, resp.Success = 0, resp.Success && heartbeat
		}
	})
}

// amendAnswer lets amend change the answer to an AppendEntries request before it is sent.
func (w *wire) amendAnswer(rpc *raft.RPC, amend func(*raft.AppendEntriesResponse)) {
	answer := rpc.RespChan
	own := make(chan raft.RPCResponse, 1)
	rpc.RespChan = own
	go func() {
		select {
		case a := <-own:
			if resp, ok := a.Response.(*raft.AppendEntriesResponse); ok {
				amend(resp)
			}
			answer <- a
		case <-w.stop:
			answer <- raft.RPCResponse{Error: errMuted}
		}
	}()
}
