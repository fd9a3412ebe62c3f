package shard

import (
	"bytes"
	"math"
	"slices"
	"strconv"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/slots"
)

// gather is a call that went to several partitions, and how its replies become one.
type gather struct {
	parts []part
	join  func(g *gather, out *protocol.Writer)
	n     int    // keys in all
	wrote bool   // it was a write
	pick  uint64 // a random number
}

type part struct {
	b   *batch
	i   int
	pos []int // which keys of the call these are
}

// write writes the reply of the whole. One error speaks for all partitions: a write is
// unknown if it is in one of them, and refused only if none has done it.
func (g *gather) write(out *protocol.Writer) {
	var fault []byte
	faults := 0
	for i := range g.parts {
		p := &g.parts[i]
		r := p.b.reply(p.i)
		p.b.last = r
		if len(r) > 0 && r[0] == '-' {
			faults++
			if fault == nil || bytes.HasPrefix(r, host.UnknownOutcomePrefix) {
				fault = r
			}
		}
	}
	if faults == 0 {
		g.join(g, out)
		return
	}
	err := protocol.Error(bytes.TrimRight(fault[1:], "\r\n"))
	if g.wrote && faults < len(g.parts) && !bytes.HasPrefix(fault, host.UnknownOutcomePrefix) {
		err = host.ErrPartialWrite(err)
	}
	out.Error(err)
}

// The policies by which replies are joined, as the tips of commands name them.
const (
	multiShard = "request_policy:multi_shard"
	allShards  = "request_policy:all_shards"
	sumOf      = "response_policy:agg_sum"
	leastOf    = "response_policy:agg_min"
	allOK      = "response_policy:all_succeeded"
	specialOf  = "response_policy:special"
)

// gatherOf is how the replies of a command that goes to several partitions are joined;
// nil: it must not. A command that must be atomic has its own policy.
func gatherOf(cmd *command.Command) func(*gather, *protocol.Writer) {
	switch {
	case !slices.Contains(cmd.Tips, multiShard):
		return nil
	case slices.Contains(cmd.Tips, sumOf):
		return (*gather).sum
	case slices.Contains(cmd.Tips, allOK):
		return (*gather).ok
	case len(cmd.Tips) == 1 && cmd.Is(command.Read):
		return (*gather).elements
	}
	return nil
}

func (g *gather) sum(out *protocol.Writer) {
	var n int64
	for _, p := range g.parts {
		n += wire.IntegerOf(p.b.last)
	}
	out.Int(n)
}

// least is the smallest of numbers.
func (g *gather) least(out *protocol.Writer) {
	least := int64(math.MaxInt64)
	for _, p := range g.parts {
		least = min(least, wire.IntegerOf(p.b.last))
	}
	out.Int(least)
}

func (g *gather) ok(out *protocol.Writer) { out.OK() }

// elements puts those of the parts' arrays where their keys stand in the call.
func (g *gather) elements(out *protocol.Writer) {
	type answer struct {
		from  *batch
		reply []byte
	}
	all := make([]answer, g.n)
	for _, p := range g.parts {
		_, rest := wire.ArrayOf(p.b.last)
		for _, pos := range p.pos {
			all[pos].from = p.b
			all[pos].reply, rest = wire.NextElement(rest)
		}
	}
	out.Array(g.n)
	for _, e := range all {
		e.from.writeReply(out, e.reply)
	}
}

// concat joins arrays.
func (g *gather) concat(out *protocol.Writer) {
	n := 0
	for _, p := range g.parts {
		m, _ := wire.ArrayOf(p.b.last)
		n += m
	}
	out.Array(n)
	for _, p := range g.parts {
		_, rest := wire.ArrayOf(p.b.last)
		p.b.writeReply(out, rest)
	}
}

// any picks one of the replies that are not null.
func (g *gather) any(out *protocol.Writer) {
	var found [][]byte
	for _, p := range g.parts {
		if r := p.b.last; len(r) > 1 && r[0] == '$' && r[1] != '-' {
			found = append(found, r)
		}
	}
	if len(found) == 0 {
		out.Null()
		return
	}
	out.Raw(found[g.pick%uint64(len(found))])
}

// scatter sends a call apart to its partitions, unless it can be answered immediately.
func (l *Log) scatter(f *inflight, c *engine.Call, join func(*gather, *protocol.Writer), writes bool) (done bool) {
	if !writes && l.readUnsplit(c) {
		return true
	}
	g, args := l.takeApart(c, join, writes)
	if g == nil {
		l.host.Engine.Read(c)
		return true
	}
	if l.mayBeNoOp(c) {
		if args = l.dropNoOpParts(c, g, args); len(args) == 0 {
			g.write(c.Out)
			return true
		}
	}
	for at := range g.parts {
		p := &g.parts[at]
		p.b, p.i = f.put(c, p.i, args[at], writes)
	}
	f.addSlot(replySlot{gather: g})
	return false
}

// usualKeys is the number of keys for which takeApart keeps its scratch space on the stack.
const usualKeys = 32

// takeApart makes a call one for each partition, whose number stands in the part's i; nil: the handler refuses
// the call before it touches a key.
func (l *Log) takeApart(c *engine.Call, join func(*gather, *protocol.Writer), writes bool) (g *gather, args [][][]byte) {
	refs, err := c.Cmd.KeyRefs(c.Args, make([]command.KeyRef, 0, usualKeys))
	if err != nil {
		return nil, nil
	}
	step := 1
	if len(refs) > 1 {
		step = refs[1].Pos - refs[0].Pos
	}
	if first := refs[0].Pos; len(c.Args) != first+step*len(refs) {
		return nil, nil // an argument too few
	}
	g = &gather{join: join, n: len(refs), wrote: writes}
	g.parts = make([]part, 0, min(len(refs), l.host.Layout().Count()))
	partOfKey, counts := make([]int, 0, usualKeys), make([]int, 0, usualKeys)
	numbers := append(make([]uint16, 0, usualKeys), make([]uint16, l.host.Layout().Count())...) // by partition: 1 + index in g.parts
	for _, r := range refs {
		p := l.host.Layout().Of(c.Args[r.Pos])
		if numbers[p] == 0 {
			g.parts, counts = append(g.parts, part{i: p}), append(counts, 0)
			numbers[p] = uint16(len(g.parts))
		}
		at := int(numbers[p]) - 1
		partOfKey = append(partOfKey, at)
		counts[at]++
	}
	// All parts share one allocation for their arguments and one for their positions.
	head := c.Args[:refs[0].Pos]
	args = make([][][]byte, len(counts))
	words, positions := make([][]byte, len(head)*len(counts)+step*len(refs)), make([]int, len(refs))
	for at, keys := range counts {
		n := len(head) + step*keys
		args[at], words = append(words[:0:n], head...), words[n:]
		g.parts[at].pos, positions = positions[:0:keys], positions[keys:]
	}
	for i, r := range refs {
		at := partOfKey[i]
		args[at] = append(args[at], c.Args[r.Pos:r.Pos+step]...)
		g.parts[at].pos = append(g.parts[at].pos, i)
	}
	return g, args
}

// gatherAll returns the gather for a call that runs in every partition.
func gatherAll(c *engine.Call) *gather {
	g := &gather{wrote: c.Cmd.Is(command.Write)}
	switch tips := c.Cmd.Tips; {
	case slices.Contains(tips, sumOf):
		g.join = (*gather).sum
	case slices.Contains(tips, leastOf):
		g.join = (*gather).least
	case slices.Contains(tips, allOK), c.Cmd.Is(command.Empties):
		g.join = (*gather).ok
	case slices.Contains(tips, specialOf):
		g.join, g.pick = (*gather).any, c.Rand.Uint64()
	default:
		g.join = (*gather).concat
	}
	return g
}

// beginAll takes a call that may touch any key to all partitions.
func (l *Log) beginAll(f *inflight, c *engine.Call, writes bool) (done bool) {
	if !slices.Contains(c.Cmd.Tips, allShards) {
		return l.beginCursor(f, c, writes)
	}
	g := gatherAll(c)
	home, master := c.Home && !c.Cmd.Is(command.Everywhere), l.master(c)
	for p := range l.parts {
		if home && l.leaders.Leader(p) != master {
			continue
		}
		b, i := f.put(c, p, c.Args, writes)
		g.parts = append(g.parts, part{b: b, i: i})
	}
	l.invalidations.begin(c.InvalidatedTags(), g.parts)
	f.addSlot(replySlot{gather: g})
	return false
}

// beginCursor takes SCAN to the partition that its cursor names. A write of this kind
// happens everywhere at one instant: with several partitions it runs as a transaction (Spans).
func (l *Log) beginCursor(f *inflight, c *engine.Call, writes bool) (done bool) {
	if writes {
		f.add(c, 0, c.Args, writes)
		return false
	}
	if c.Cmd.HasKeys() {
		l.beginClusterScan(f, c)
		return false
	}
	cursor, ok := command.Cursor(c.Args[1])
	p := l.host.Keyspace.PartitionAt(cursor)
	if master := l.master(c); ok && c.Home && p < l.host.Layout().Count() && l.leaders.Leader(p) != master {
		if p = l.nextLedBy(master, p); p < l.host.Layout().Count() {
			return l.beginScan(f, c, p, l.host.Keyspace.CursorOf(p))
		}
	}
	if !ok || !l.host.Layout().Has(p) {
		p = 0
		if ok {
			out := c.Out
			out.Array(2)
			out.BulkString("0")
			out.Array(0)
			return true
		}
	}
	if end := l.scanEnd(c, p); ok && !c.Home && end > p+1 {
		l.beginScans(f, c, p, end)
		return false
	}
	f.add(c, p, c.Args, writes)
	return false
}

// master returns the node whose keys a call with Home covers.
func (l *Log) master(c *engine.Call) cluster.NodeID {
	if c.Replica {
		return slots.MasterOf(l.host.Cluster.Topology())
	}
	return l.host.Cluster.ID()
}

// nextLedBy returns the first partition from p on that a node leads.
func (l *Log) nextLedBy(node cluster.NodeID, p int) int {
	for p < l.host.Layout().Count() && l.leaders.Leader(p) != node {
		p++
	}
	return p
}

// beginScan takes SCAN to a partition, from another cursor than it names.
func (l *Log) beginScan(f *inflight, c *engine.Call, p int, cursor uint64) (done bool) {
	args := append([][]byte(nil), c.Args...)
	args[1] = strconv.AppendUint(nil, cursor, 10)
	f.add(c, p, args, false)
	return false
}
