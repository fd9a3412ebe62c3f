package shard

import (
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/store"
)

// Quotas of prefixes. Each partition has a share (store.Keyspace), so its leader judges
// alone, when a batch comes to be proposed:
//
//	there is room       nothing happens
//	keys have to go     an eviction of that prefix is queued before the batch
//	none may go         the command is replaced by a refusal, so that all replicas
//	                    answer the same
//
// What is judged is what was applied and the batch itself: a share may be passed by the
// entries that are in flight then. That is rare, for the evictor keeps prefixes that let
// keys go a little below their shares.

// refusal is the name of no command, in whose place it stands in a batch, before the
// prefix that is full. No client can send it: it does not resolve.
var refusal = []byte{}

// refusedFor is the prefix for whose quota a command was refused; nil: it was not.
func refusedFor(args [][]byte) []byte {
	if len(args) == 2 && len(args[0]) == 0 {
		return args[1]
	}
	return nil
}

// prefixNeed is what a batch takes of a prefix.
type prefixNeed struct {
	prefix string
	bytes  int64
	excess int64 // what has to go before it
}

// enforceQuota has the commands of a batch keep to the quotas of their keys' prefixes.
func (pt *partition) enforceQuota(b *batch) {
	if b.exclusive != nil || !pt.log.ks.Bounded() {
		return
	}
	var args [][]byte
	var list []prefixNeed
	kept := batch{}
	refused := 0
	for d := (pack.Reader{Rest: b.body}); d.More(); {
		args = readArgs(&d, args)
		cmd, err := pt.log.o.Table.Resolve(args)
		full := ""
		if err == nil && cmd.Is(command.DenyOOM) {
			list, full = pt.quotaNeeds(list, cmd, args)
		}
		if full == "" {
			kept.add(args)
			continue
		}
		pt.log.ks.Refused(full)
		refused++
		kept.add([][]byte{refusal, []byte(full)})
	}
	if refused > 0 {
		b.body = kept.body
	}
	for _, t := range list {
		if t.excess > 0 {
			pt.evictPrefix(t.prefix, t.excess)
		}
	}
}

// quotaNeeds adds what a command takes of the prefixes of its keys; full is one that has no room.
func (pt *partition) quotaNeeds(list []prefixNeed, cmd *command.Command, args [][]byte) (_ []prefixNeed, full string) {
	need := engine.NeedOf(args)
	cmd.EachWritten(args, func(key []byte) bool {
		fit, prefix, _ := pt.log.ks.Fit(key, need, 0)
		if prefix == "" {
			return true
		}
		i := 0
		for i < len(list) && list[i].prefix != prefix {
			i++
		}
		if i == len(list) {
			list = append(list, prefixNeed{prefix: prefix})
		}
		t := &list[i]
		var excess int64
		if fit, _, excess = pt.log.ks.Fit(key, need, t.bytes); fit == store.Full {
			full = prefix
			return false
		}
		t.bytes += need
		t.excess = max(t.excess, excess)
		return true
	})
	return list, full
}

// evictPrefix has keys of a prefix go, unless some are about to.
func (pt *partition) evictPrefix(prefix string, bytes int64) {
	if pt.thinning.Swap(true) {
		return
	}
	x := &eviction{bytes: min(bytes, evictBytes), prefix: prefix}
	pt.push(pt.newEviction(x, func() { pt.thinning.Store(false) }), true)
}

// evictPrefixes keeps the prefixes below their shares in the partitions that we lead.
func (l *Log) evictPrefixes() {
	if !l.ks.Bounded() {
		return
	}
	for p := range l.parts {
		if pt := &l.parts[p]; pt.leads.Load() {
			l.ks.CrowdedIn(p, pt.evictPrefix)
		}
	}
	l.groupCommit.soon()
}

// noteHosted tells the keyspace how many partitions share this node's memory, where prefixes have quotas.
func (l *Log) noteHosted() {
	if !l.ks.Bounded() {
		return
	}
	signal(l.memory.wake) // for evictPrefixes
	n := 0
	for _, p := range l.cluster.Topology().Partitions {
		for _, r := range p.Replicas {
			if r.Node == l.cluster.ID() {
				n++
			}
		}
	}
	l.ks.Hosted(n)
}
