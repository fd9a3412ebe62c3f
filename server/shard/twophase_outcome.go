package shard

import (
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A partition that has prepared a transaction normally gets the outcome from the coordinator. If that
// message does not arrive, it asks the leader of the transaction's home.

const (
	askOutcomeAfter = 200 // ms; the coordinator normally reports it much sooner
	askOutcomeAgain = 200 // ms; an answer may be lost
)

// askOutcome asks the home about a transaction that has been prepared here for a while.
func (pt *partition) askOutcome(now int64) {
	x := pt.prepared.Load()
	if x == nil || !pt.Leads() || x.finishing.Load() || now-x.since < askOutcomeAfter || now-x.asked < askOutcomeAgain {
		return
	}
	x.asked = now
	pt.log.askHome(x.id, pt.p, func(s wire.TxStatus) {
		if s != wire.TxMoved {
			x.heard.Store(clock.Steady())
		}
		if s == wire.TxCommitted || s == wire.TxAborted {
			pt.proposeFinish(x, s == wire.TxCommitted)
		}
	})
}

// homeIsDown reports whether the partition is held by a prepared transaction whose home has no
// majority, or has not answered for longer than an election takes.
func (pt *partition) homeIsDown(now int64) bool {
	l, x := pt.log, pt.prepared.Load()
	if x == nil {
		return false
	}
	silence := now - max(x.since, x.heard.Load())
	return l.leaders.NoMajority(x.id.Home) || !x.finishing.Load() && silence > max(l.host.Timeout(), coordinatorLost).Milliseconds()
}

// askHome asks the leader of a transaction's home for the outcome. told receives wire.TxMoved if no leader
// replies. It may be called immediately, or never.
func (l *Log) askHome(id wire.TxID, p int, told func(wire.TxStatus)) {
	if l.leaders.Leads(id.Home) {
		l.outcome(id, p, told)
		return
	}
	node := l.leaders.RemoteLeader(id.Home)
	if node == "" {
		told(wire.TxMoved)
		return
	}
	l.host.Cluster.CallAsync(node, host.CallTx, wire.TxHead(wire.TxAsk, id, p), func(answer []byte, err error) {
		if err != nil || len(answer) == 0 {
			told(wire.TxMoved)
			return
		}
		told(wire.TxStatus(answer[0]))
	})
}

// outcome reports the outcome of a transaction to a partition that has prepared it or still runs it. An
// abort is final, because the barrier ensures that everything committed by earlier leaders of the home is
// applied here.
func (l *Log) outcome(id wire.TxID, p int, told func(wire.TxStatus)) {
	pt := l.parts[id.Home]
	l.host.Cluster.Barrier(id.Home, func(err error) {
		if err != nil {
			told(wire.TxMoved)
			return
		}
		now := pt.leadTerm()
		pt.txMu.Lock()
		_, underway := pt.underway[id]
		committed := pt.committed[p] == id
		pt.txMu.Unlock()
		switch {
		case committed:
			told(wire.TxCommitted)
		case underway && id.Term == now:
			told(wire.TxUndecided)
		default:
			told(wire.TxAborted)
		}
	})
}

// beginTx assigns the ID of a transaction whose home this node leads, and records it as in progress.
func (pt *partition) beginTx(eager bool) wire.TxID {
	id := wire.TxID{Home: pt.p, Term: pt.leadTerm(), Number: pt.log.host.NewID()}
	pt.txMu.Lock()
	defer pt.txMu.Unlock()
	if pt.underway == nil || id.Term > pt.underwayTerm { // outcomes may be unknown when a leadership ends
		pt.underway, pt.underwayTerm = map[wire.TxID]bool{}, id.Term
	}
	pt.underway[id] = eager
	return id
}

// decidedTx records that a transaction has committed or can no longer commit.
func (pt *partition) decidedTx(id wire.TxID) {
	pt.txMu.Lock()
	defer pt.txMu.Unlock()
	delete(pt.underway, id)
}
