package shard

import (
	"encoding/binary"
)

// How a partition that has prepared a transaction learns whether that counts, if nobody tells it: it
// asks the leader of the transaction's home.

const (
	askOutcomeAfter = 200 // ms; the coordinator tells it much sooner
	askOutcomeAgain = 200 // ms; an answer may be lost
)

// askOutcome has the home asked about what is prepared here, if that has been so for a while.
func (pt *partition) askOutcome(now int64) {
	x := pt.prepared.Load()
	if x == nil || !pt.leads.Load() || x.finishing.Load() || now-x.since < askOutcomeAfter || now-x.asked < askOutcomeAgain {
		return
	}
	x.asked = now
	pt.log.askHome(x.id, pt.p, func(s txStatus) {
		if s != txMoved {
			x.heard.Store(nowMs())
		}
		if s == txCommitted || s == txAborted {
			pt.proposeFinish(x, s == txCommitted)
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
	return l.noMajority(x.id.home) || !x.finishing.Load() && silence > max(l.timeout(), coordinatorLost).Milliseconds()
}

// askHome asks the leader of a transaction's home about its outcome; told gets txMoved if nobody
// knows, and may be called at once, or never.
func (l *Log) askHome(id txID, p int, told func(txStatus)) {
	if l.leads(id.home) {
		l.outcome(id, p, told)
		return
	}
	node := l.remoteLeader(id.home)
	if node == "" {
		told(txMoved)
		return
	}
	l.cluster.CallAsync(node, callTx, txHead(txAsk, id, p), func(answer []byte, err error) {
		if err != nil || len(answer) == 0 {
			told(txMoved)
			return
		}
		told(txStatus(answer[0]))
	})
}

// txHead is what a message of a transaction begins with.
func txHead(what txDo, id txID, p int) []byte {
	return binary.AppendUvarint(id.append([]byte{byte(what)}), uint64(p))
}

// outcome tells whether a transaction counts for a partition that has prepared it, or still runs it.
// It is final: all that was committed under earlier leaders of the home is applied here.
func (l *Log) outcome(id txID, p int, told func(txStatus)) {
	pt := &l.parts[id.home]
	l.cluster.Barrier(id.home, func(err error) {
		if err != nil {
			told(txMoved)
			return
		}
		now := pt.leadTerm()
		pt.txMu.Lock()
		_, underway := pt.underway[id]
		committed := pt.committed[p] == id
		pt.txMu.Unlock()
		switch {
		case committed:
			told(txCommitted)
		case underway && id.term == now:
			told(txUnderway)
		default:
			told(txAborted)
		}
	})
}

// beginTx names a transaction of a home that this node leads.
func (pt *partition) beginTx() txID {
	id := txID{home: pt.p, term: pt.leadTerm(), n: pt.log.origin + pt.log.long.Add(1)}
	pt.txMu.Lock()
	defer pt.txMu.Unlock()
	for other := range pt.underway { // order: each by itself
		if other.term < id.term {
			delete(pt.underway, other) // its outcome was not known when leadership went
		}
	}
	if pt.underway == nil {
		pt.underway = map[txID]struct{}{}
	}
	pt.underway[id] = struct{}{}
	return id
}

// decidedTx says that no entry can commit a transaction any more, or that one has.
func (pt *partition) decidedTx(id txID) {
	pt.txMu.Lock()
	defer pt.txMu.Unlock()
	delete(pt.underway, id)
}
