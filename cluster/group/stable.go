package group

import (
	"bytes"
	"time"

	"github.com/hashicorp/raft"
)

// stable keeps term and vote of Raft, which counts on more than a disk can promise.
//
// Raft ends the process if a term cannot be kept. Here its main thread waits until it can,
// and meanwhile the replica is silent, as a dead one: nothing that it says may rest on a
// term that could be forgotten.
//
// Raft writes the term of a vote first, then the candidate. A crash between the two, or an
// error, would leave the new term with the candidate of an earlier vote, who could then have
// this vote whatever its log lacks. So the term is written last. With the new candidate and
// the old term there is no vote in the new term, and nobody asks for one in the old.
type stable struct {
	raft.StableStore
	group    *Group
	voteTerm uint64 // waits for its candidate; only Raft's main thread uses it
}

// Raft's names.
var (
	keyCurrentTerm  = []byte("CurrentTerm")
	keyLastVoteTerm = []byte("LastVoteTerm")
	keyLastVoteCand = []byte("LastVoteCand")
)

// termAgain is the pause before a term is written again.
const termAgain = 50 * time.Millisecond

// SetUint64 implements raft.StableStore.
func (s *stable) SetUint64(key []byte, val uint64) error {
	if bytes.Equal(key, keyLastVoteTerm) {
		s.voteTerm = val
		return nil
	}
	switch old, err := s.GetUint64(key); {
	case old == val && (err == nil || val == 0): // at startup, Raft rewrites its term, or 0, and panics on an error
		return nil
	case bytes.Equal(key, keyCurrentTerm) && s.group.ready():
		if s.group.raft().State() == raft.Candidate { // it has won the pre-vote, so a majority is reachable
			s.group.backOffElections()
		}
		s.keepTerm(val)
		return nil
	}
	return s.StableStore.SetUint64(key, val)
}

// Set implements raft.StableStore.
func (s *stable) Set(key, val []byte) error {
	if err := s.StableStore.Set(key, val); err != nil || !bytes.Equal(key, keyLastVoteCand) {
		return err
	}
	return s.StableStore.SetUint64(keyLastVoteTerm, s.voteTerm)
}

// keepTerm returns when the term is kept, or when Raft is being stopped: it says nothing any more.
func (s *stable) keepTerm(term uint64) {
	g := s.group
	err := s.StableStore.SetUint64(keyCurrentTerm, term)
	if err == nil {
		return
	}
	g.opts.Logger.Error("cannot write the Raft election state to disk; this node's replica is paused until a retry succeeds. Check the disk", "group", g.opts.ID, "term", term, "error", err)
	g.wire.termless.Store(true)
	defer g.wire.termless.Store(false)
	g.background.Add(1)
	go func() { // Raft tells of a lost leadership only when its main thread goes on
		defer g.background.Done()
		g.leadership.lost()
	}()
	for err != nil && g.ready() && !g.closed.Load() {
		time.Sleep(termAgain)
		err = s.StableStore.SetUint64(keyCurrentTerm, term)
	}
}
