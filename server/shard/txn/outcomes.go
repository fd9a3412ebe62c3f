package txn

import (
	"sync"

	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Outcomes tells participants how their transactions have ended. It implements replica.Homes.
type Outcomes struct {
	host     *host.Host
	leaders  *host.Leaders
	replicas []*replica.Replica
	homes    []undecidedSet // by partition
}

// undecidedSet holds the transactions that one leadership of a home is coordinating.
type undecidedSet struct {
	mu          sync.Mutex
	epoch, term uint64
	ids         map[wire.TxID]bool
}

// lock returns the locked set of a home. It empties the set when the leadership has changed, because the
// transactions of an earlier one can no longer be decided.
func (o *Outcomes) lock(home int) *undecidedSet {
	s := &o.homes[home]
	s.mu.Lock()
	if epoch, term := o.host.Cluster.Epoch(home), o.replicas[home].Term(); s.ids == nil || epoch != s.epoch || term != s.term {
		s.epoch, s.term, s.ids = epoch, term, map[wire.TxID]bool{}
	}
	return s
}

// begin assigns the ID of a transaction, and records it as undecided.
func (o *Outcomes) begin(home int) wire.TxID {
	s := o.lock(home)
	defer s.mu.Unlock()
	id := wire.TxID{Home: home, Term: s.term, Number: o.host.NewID()}
	s.ids[id] = true
	return id
}

// end records that a transaction has committed or can no longer commit.
func (o *Outcomes) end(id wire.TxID) {
	s := &o.homes[id.Home]
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.ids, id)
}

// Down implements replica.Homes.
func (o *Outcomes) Down(id wire.TxID) bool { return o.leaders.NoMajority(id.Home) }

// Ask implements replica.Homes.
func (o *Outcomes) Ask(id wire.TxID, p int, told func(wire.TxStatus)) {
	switch node := o.leaders.RemoteLeader(id.Home); {
	case o.leaders.Leads(id.Home):
		o.answer(id, p, told)
	case node == "":
		told(wire.TxMoved)
	default:
		o.host.CallAsync(node, host.CallTx, wire.TxHead(wire.TxAsk, id, p), func(answer []byte, err error) {
			if err != nil {
				answer = nil
			}
			told(response(answer).status())
		})
	}
}

// answer reports the outcome on the home's leader. An abort is final, because the barrier ensures that everything
// committed by earlier leaders is applied here.
func (o *Outcomes) answer(id wire.TxID, p int, told func(wire.TxStatus)) {
	o.host.Cluster.Barrier(id.Home, func(err error) {
		if err != nil {
			told(wire.TxMoved)
			return
		}
		s := o.lock(id.Home)
		undecided := s.ids[id] // read first, because a transaction leaves the set after its decision is applied
		s.mu.Unlock()
		switch {
		case o.replicas[id.Home].HasDecided(id, p):
			told(wire.TxCommitted)
		case undecided:
			told(wire.TxUndecided)
		default:
			told(wire.TxAborted)
		}
	})
}
