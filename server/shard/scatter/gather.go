package scatter

import (
	"bytes"
	"math"
	"slices"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Gather joins the replies of a call that runs in several partitions.
type Gather struct {
	Parts []Part
	join  func(g *Gather, out *protocol.Writer)
	n     int    // number of keys
	wrote bool   // the call is a write
	pick  uint64 // a random number
}

// Part is one partition's share of a call. The caller sets either Reply, or Source and Index.
type Part struct {
	Partition int
	Reply     []byte
	Source    Source
	Index     int   // of the command in Source
	pos       []int // positions of its keys in the call
}

// Source holds the replies of several commands.
type Source interface {
	Reply(i int) []byte
	// WriteReply writes a piece of one of the replies, if possible without copying it.
	WriteReply(out *protocol.Writer, piece []byte)
}

func (p *Part) write(out *protocol.Writer, piece []byte) {
	if p.Source == nil {
		out.Raw(piece)
	} else {
		p.Source.WriteReply(out, piece)
	}
}

// Write writes the joined reply, or a single error if any part has failed. The outcome of a write is unknown
// if that of any part is, and the write counts as refused only if all parts were refused.
func (g *Gather) Write(out *protocol.Writer) {
	var failure []byte
	failures := 0
	for i := range g.Parts {
		p := &g.Parts[i]
		if p.Source != nil {
			p.Reply = p.Source.Reply(p.Index)
		}
		if r := p.Reply; wire.IsError(r) {
			failures++
			if failure == nil || bytes.HasPrefix(r, host.UnknownOutcomePrefix) {
				failure = r
			}
		}
	}
	if failures == 0 {
		g.join(g, out)
		return
	}
	err := protocol.Error(bytes.TrimRight(failure[1:], "\r\n"))
	if g.wrote && failures < len(g.Parts) && !bytes.HasPrefix(failure, host.UnknownOutcomePrefix) {
		err = host.ErrPartialWrite(err)
	}
	out.Error(err)
}

// These command tips define how a call is split and how its replies are joined.
const (
	multiShard = "request_policy:multi_shard"
	allShards  = "request_policy:all_shards"
	sumOf      = "response_policy:agg_sum"
	leastOf    = "response_policy:agg_min"
	allOK      = "response_policy:all_succeeded"
	specialOf  = "response_policy:special"
)

// joinerOf returns the function that joins the replies of a command, or nil if the command must not be split.
func joinerOf(cmd *command.Command) func(*Gather, *protocol.Writer) {
	switch {
	case !slices.Contains(cmd.Tips, multiShard):
		return nil
	case slices.Contains(cmd.Tips, sumOf):
		return (*Gather).sum
	case slices.Contains(cmd.Tips, allOK):
		return (*Gather).ok
	case len(cmd.Tips) == 1 && cmd.Is(command.Read):
		return (*Gather).elements
	}
	return nil
}

func (g *Gather) sum(out *protocol.Writer) {
	var n int64
	for _, p := range g.Parts {
		n += wire.IntegerOf(p.Reply)
	}
	out.Int(n)
}

func (g *Gather) least(out *protocol.Writer) {
	least := int64(math.MaxInt64)
	for _, p := range g.Parts {
		least = min(least, wire.IntegerOf(p.Reply))
	}
	out.Int(least)
}

func (g *Gather) ok(out *protocol.Writer) { out.OK() }

// elements merges the parts' arrays in the order of the call's keys.
func (g *Gather) elements(out *protocol.Writer) {
	type answer struct {
		from  *Part
		reply []byte
	}
	all := make([]answer, g.n)
	for i := range g.Parts {
		p := &g.Parts[i]
		_, rest := wire.ArrayOf(p.Reply)
		for _, pos := range p.pos {
			all[pos].from = p
			all[pos].reply, rest = wire.NextElement(rest)
		}
	}
	out.Array(g.n)
	for _, e := range all {
		e.from.write(out, e.reply)
	}
}

// concat joins arrays.
func (g *Gather) concat(out *protocol.Writer) {
	n := 0
	for _, p := range g.Parts {
		m, _ := wire.ArrayOf(p.Reply)
		n += m
	}
	out.Array(n)
	for _, p := range g.Parts {
		_, rest := wire.ArrayOf(p.Reply)
		p.write(out, rest)
	}
}

// any picks one of the replies that are not null.
func (g *Gather) any(out *protocol.Writer) {
	var found [][]byte
	for _, p := range g.Parts {
		if r := p.Reply; len(r) > 1 && r[0] == '$' && r[1] != '-' {
			found = append(found, r)
		}
	}
	if len(found) == 0 {
		out.Null()
		return
	}
	out.Raw(found[g.pick%uint64(len(found))])
}

// usualKeys is the number of keys for which Split keeps its scratch space on the stack.
const usualKeys = 32

// Split returns the parts of a call that Splits, and their arguments. It returns nil if the handler would refuse
// the call before it touches a key.
func Split(l layout.Layout, cmd *command.Command, call [][]byte, writes bool) (g *Gather, args [][][]byte) {
	refs, err := cmd.KeyRefs(call, make([]command.KeyRef, 0, usualKeys))
	if err != nil {
		return nil, nil
	}
	step := 1
	if len(refs) > 1 {
		step = refs[1].Pos - refs[0].Pos
	}
	if first := refs[0].Pos; len(call) != first+step*len(refs) {
		return nil, nil // an argument is missing
	}
	g = &Gather{join: joinerOf(cmd), n: len(refs), wrote: writes}
	g.Parts = make([]Part, 0, min(len(refs), l.Count()))
	partOfKey, counts := make([]int, 0, usualKeys), make([]int, 0, usualKeys)
	numbers := append(make([]uint16, 0, usualKeys), make([]uint16, l.End())...) // by partition: 1 + index in g.Parts
	for _, r := range refs {
		p := l.Of(call[r.Pos])
		if numbers[p] == 0 {
			g.Parts, counts = append(g.Parts, Part{Partition: p}), append(counts, 0)
			numbers[p] = uint16(len(g.Parts))
		}
		at := int(numbers[p]) - 1
		partOfKey = append(partOfKey, at)
		counts[at]++
	}
	// All parts share one allocation for their arguments and one for their positions.
	head := call[:refs[0].Pos]
	args = make([][][]byte, len(counts))
	words, positions := make([][]byte, len(head)*len(counts)+step*len(refs)), make([]int, len(refs))
	for at, keys := range counts {
		n := len(head) + step*keys
		args[at], words = append(words[:0:n], head...), words[n:]
		g.Parts[at].pos, positions = positions[:0:keys], positions[keys:]
	}
	for i, r := range refs {
		at := partOfKey[i]
		args[at] = append(args[at], call[r.Pos:r.Pos+step]...)
		g.Parts[at].pos = append(g.Parts[at].pos, i)
	}
	return g, args
}

// All returns the gather for a call that runs in every partition.
func All(c *command.Call) *Gather {
	g := &Gather{wrote: c.Cmd.Is(command.Write)}
	switch tips := c.Cmd.Tips; {
	case slices.Contains(tips, sumOf):
		g.join = (*Gather).sum
	case slices.Contains(tips, leastOf):
		g.join = (*Gather).least
	case slices.Contains(tips, allOK), c.Cmd.Is(command.Empties):
		g.join = (*Gather).ok
	case slices.Contains(tips, specialOf):
		g.join, g.pick = (*Gather).any, c.Rand.Uint64()
	default:
		g.join = (*Gather).concat
	}
	return g
}

// Splits reports whether a command on several keys may run separately in each partition.
func Splits(cmd *command.Command) bool { return joinerOf(cmd) != nil }

// RunsEverywhere reports whether a command runs in every partition.
func RunsEverywhere(cmd *command.Command) bool { return slices.Contains(cmd.Tips, allShards) }

// ReadsAllAtOnce reports whether a command's reply describes the whole keyspace, as for KEYS and DBSIZE.
func ReadsAllAtOnce(cmd *command.Command) bool {
	return RunsEverywhere(cmd) && !slices.Contains(cmd.Tips, specialOf)
}
