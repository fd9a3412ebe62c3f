package route

import (
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/scatter"
)

// This file samples the commands of a cluster with one partition, to predict the cost of a split.

// footprint has a bit for each partition that a command would use after a split.
type footprint uint64

func (f footprint) spans() bool { return f&(f-1) != 0 }

// withKeys adds keys until the footprint spans partitions.
func (f footprint) withKeys(keys ...[]byte) footprint {
	for i := 0; i < len(keys) && !f.spans(); i++ {
		f |= 1 << layout.New(layout.SplitCount).Of(keys[i])
	}
	return f
}

func (f footprint) withCall(cmd *command.Command, args [][]byte) footprint {
	switch {
	case f.spans() || cmd.Is(command.AllKeys) || cmd.Apart != nil && cmd.Apart(args) != nil:
		return ^footprint(0)
	case cmd.OneKey() != 0:
		return f.withKeys(args[cmd.OneKey()])
	}
	return f.withKeys(cmd.KeysOf(args, nil)...)
}

// mix classifies one command. An atomic command would lock its partitions.
func (f footprint) mix(atomic bool) meta.Mix {
	switch {
	case f == 0:
		return meta.Mix{}
	case !f.spans():
		return meta.Mix{Commands: 1}
	case !atomic:
		return meta.Mix{Commands: 1, Spanning: 1}
	}
	return meta.Mix{Commands: 1, Spanning: 1, Transactions: 1}
}

// countCall counts a command outside of a transaction.
func (rt *Router) countCall(c *engine.Call) {
	rt.demand.CountCall(c)
	if weight := rt.demand.SampleMix(); weight != 0 {
		f := footprint(0).withCall(c.Cmd, c.Args)
		rt.demand.CountMix(f.mix(f.spans() && !scatter.Splits(c.Cmd) && !c.Cmd.Is(command.AllKeys)), weight)
	}
}

// batchFootprint implements engine.BatchObserver. It sees the keys that a script does not declare, and separates
// the commands of a pipeline. It counts nothing if the batch runs on another node, which samples it instead.
type batchFootprint struct {
	step footprint
	done meta.Mix
}

func (b *batchFootprint) Begin(t *engine.Batch) {
	*b = batchFootprint{}
	for i := range t.Guards {
		b.step = b.step.withKeys(t.Guards[i].Key)
	}
}

func (b *batchFootprint) Call(c *engine.Call) { b.step = b.step.withCall(c.Cmd, c.Args) }

func (b *batchFootprint) EndStep() { b.step, b.done = 0, b.done.Plus(b.step.mix(true), 1) }

// observe samples a batch until stop is called.
func (rt *Router) observe(t *engine.Batch, weight int64) (stop func()) {
	b := new(batchFootprint)
	t.Observer = b
	return func() {
		t.Observer = nil
		b.EndStep()
		rt.demand.CountMix(b.done, weight)
	}
}
