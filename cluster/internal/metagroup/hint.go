package metagroup

import (
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// Hint names the leader of the metadata group. A node whose disk hangs cannot learn it from Raft.
type Hint struct {
	Leader meta.NodeID
	Term   uint64
}

// hintLasts is how long a peer's word about the metadata leader counts.
const hintLasts = time.Second

// lastHint is the newest Hint that a peer has sent.
type lastHint struct {
	mu   sync.Mutex // guards the fields below
	hint Hint
	at   time.Duration
}

// NoteHint records the metadata leader that a peer has named.
func (t *Replica) NoteHint(now time.Duration, hint Hint) {
	x := &t.hinted
	x.mu.Lock()
	defer x.mu.Unlock()
	if hint.Leader != "" && (hint.Term >= x.hint.Term || now-x.at > hintLasts) {
		x.hint, x.at = hint, now
	}
}

// hintedMetaLeader returns the metadata leader that a peer has named recently, or the zero value.
func (t *Replica) hintedMetaLeader() Hint {
	x := &t.hinted
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.hint.Leader == t.me.Node || t.proc.Now()-x.at > hintLasts {
		return Hint{}
	}
	return x.hint
}
