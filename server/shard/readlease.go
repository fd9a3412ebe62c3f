package shard

import (
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
)

// This file decides which read leases a follower wants, and exchanges them with the leaders as a part of
// CallApplied (followerread.go). localread.go uses them. The rules are in cluster/group/READS.md.

// readLease is a grant as the follower keeps it.
type readLease struct {
	until   time.Duration // by Cluster.Now
	start   uint64        // must be applied before the lease is used (F3)
	horizon int64         // ms; the partition's time on the leader stays below it during the lease (F6)
}

// A lease saves the messages of one forwarded request per read, and costs about as many per entry.
// Each tick therefore adds the reads to a balance, and subtracts the entries and the renewal.
const (
	readCredit  = 4
	entryCost   = 6
	renewalCost = 1
	// The follower asks for a lease when the balance reaches leaseFrom, and until it is used up.
	leaseFrom  = 8 * readCredit
	maxBalance = 24 * readCredit
)

// leaseDemand tracks whether a lease on one partition pays.
type leaseDemand struct {
	served, forwarded atomic.Int64 // linearizable reads by this node's clients while it was a follower

	// Only tick uses the remaining fields.
	reads   int64
	index   uint64
	balance int64
}

// update accounts for one tick, and reports whether a lease is wanted. wanted is its previous result.
func (d *leaseDemand) update(applied uint64, wanted bool) bool {
	reads := d.served.Load() + d.forwarded.Load()
	entries := int64(applied - min(d.index, applied))
	d.balance = min(max(d.balance+readCredit*(reads-d.reads)-entryCost*entries-renewalCost, 0), maxBalance)
	d.reads, d.index = reads, applied
	return d.balance >= leaseFrom || wanted && d.balance > 0
}

// leaseSwitch says whether this node asks for leases.
type leaseSwitch struct {
	disabled atomic.Bool
	leaving  atomic.Bool
	heldTill atomic.Int64 // by Cluster.Now; about when the last leader stops waiting for this node
}

// SetReadLeases sets whether this node asks for read leases. It does by default.
func (l *Log) SetReadLeases(on bool) { l.leases.disabled.Store(!on) }

// ReturnReadLeases stops asking for leases, and waits until no write depends on this node's.
func (l *Log) ReturnReadLeases() {
	if l.leases.leaving.Store(true); l.host.Up() {
		time.Sleep(time.Duration(l.leases.heldTill.Load()) - l.host.Cluster.Now())
	}
}

// LeaseReads returns how many linearizable reads this node has served as a follower. A read counts once
// for each of its partitions.
func (l *Log) LeaseReads() (n int64) {
	for p := range l.parts {
		n += l.parts[p].follower.demand.served.Load()
	}
	return n
}

// ReadLeases returns the number of partitions on which this node holds a read lease.
func (l *Log) ReadLeases() (n int) {
	for p := range l.parts {
		if t := l.parts[p].follower.pending.Load(); t != nil {
			if lease := t.lease.Load(); lease != nil && l.host.Cluster.Now() < lease.until {
				n++
			}
		}
	}
	return n
}

func (l *Log) asksForLeases() bool {
	return !l.host.Strict && !l.leases.disabled.Load() && !l.leases.leaving.Load() && l.host.Supports(meta.FeatureRelease7)
}

// renewReadLeases is called every tick. It starts and stops marking keys, and asks the leaders.
func (l *Log) renewReadLeases() {
	allowed := l.asksForLeases()
	var wanted []int
	for p := range l.parts {
		f := &l.parts[p].follower
		t, applied, turn := f.pending.Load(), l.host.Cluster.Applied(p), f.turn.Load()
		if !f.demand.update(applied, t != nil) || !allowed || applied == 0 || turn&1 != 0 || l.leaders.Leads(p) {
			f.pending.Store(nil)
			continue
		}
		// The marks of an earlier term may belong to entries that will never be applied.
		if epoch, term := l.host.Cluster.Epoch(p), l.host.Cluster.Term(p); t == nil || t.epoch != epoch || t.term != term || t.turn != turn {
			f.pending.Store(&leaseState{epoch: epoch, term: term, turn: turn})
		}
		wanted = append(wanted, p)
	}
	l.askApplied(wanted...)
}

// leaseRequest returns the request for the leases that this node wants from a leader, and their marks by
// partition. Both are nil if it wants none.
//
//	request: (partition | epoch | term)*
func (l *Log) leaseRequest(leader cluster.NodeID) (request []byte, tables map[int]*leaseState) {
	if !l.asksForLeases() {
		return nil, nil
	}
	for p := range l.parts {
		t := l.parts[p].follower.pending.Load()
		if t == nil || l.leaders.Leader(p) != leader {
			continue
		}
		if tables == nil {
			tables = map[int]*leaseState{}
		}
		tables[p] = t
		request = pack.AppendUvarints(request, uint64(p), t.epoch, t.term)
	}
	return request, tables
}

// grantLeases answers a request.
//
//	grants: (partition | duration in ns | start | last index | the partition's time)*
func (l *Log) grantLeases(to cluster.NodeID, request []byte) (grants []byte) {
	for d := (pack.Reader{Rest: request}); d.More(); {
		p, epoch, term := d.Uvarint(), d.Uvarint(), d.Uvarint()
		if d.Bad || !l.host.Layout().Has(int(p)) {
			break
		}
		pt := l.parts[p]
		if !pt.Leads() {
			continue
		}
		if g, ok := l.host.Cluster.GrantReadLease(pt.p, to, epoch, term, pt.gateIsOpen); ok {
			grants = pack.AppendUvarints(grants, p, uint64(g.Duration), g.Start, g.Last, uint64(pt.now()))
		}
	}
	return grants
}

func (pt *partition) gateIsOpen() bool { return pt.gate.Load()&1 == 0 }

// followersRead reports whether a follower may serve reads of a partition that this node leads. If the gate
// is shut and the result is false, it stays false until the gate opens.
func (pt *partition) followersRead() bool { return pt.log.host.Cluster.HasReadLeases(pt.p) }

// acceptLeases takes the grants for a request that was sent at the given time (F1).
func (l *Log) acceptLeases(sent time.Duration, tables map[int]*leaseState, grants []byte) {
	for d := (pack.Reader{Rest: grants}); d.More(); {
		t := tables[int(d.Uvarint())]
		g := cluster.ReadLease{Duration: time.Duration(d.Uvarint()), Start: d.Uvarint(), Last: d.Uvarint()}
		leaderTime := int64(d.Uvarint())
		if d.Bad || t == nil {
			return
		}
		start := g.Last // earlier entries may have been stored before the marks existed
		if previous := t.lease.Load(); previous != nil {
			start = max(previous.start, g.Start)
		}
		t.lease.Store(&readLease{until: sent + g.Duration, start: start, horizon: leaderTime + g.Hold().Milliseconds() + boundMs})
		if till := int64(l.host.Cluster.Now() + g.Hold()); till > l.leases.heldTill.Load() {
			l.leases.heldTill.Store(till)
		}
	}
}

// TakeTraffic implements cluster.TrafficSource.
func (l *Log) TakeTraffic() *meta.Traffic {
	return l.demand.Take(func(p int) int64 { return l.parts[p].follower.demand.served.Load() })
}
