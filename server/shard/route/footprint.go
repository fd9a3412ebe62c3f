package route

import (
	"sync"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// This file samples commands, to predict the cost of a split and to find the prefixes of transactions (prefixes.go).

// footprint has a bit for each partition that a command would use after a split.
type footprint uint64

func (f footprint) spans() bool { return f&(f-1) != 0 }

// withKeys adds keys until the footprint spans partitions.
func (f footprint) withKeys(rules *layout.Rules, keys ...[]byte) footprint {
	for i := 0; i < len(keys) && !f.spans(); i++ {
		f |= 1 << layout.New(layout.SplitCount).With(rules).Of(keys[i])
	}
	return f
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

// countCall counts a command outside of a transaction. With several partitions, Transact sees those that span slots.
func (rt *Router) countCall(c *engine.Call) {
	rt.demand.CountCall(c)
	l := rt.layoutOf(c)
	if c.Home && l.Kind() == layout.Durable {
		rt.countRouted(c)
	}
	if !l.CanSplit() {
		return
	}
	if s := rt.sample(rt.isAtomic(c), c.DB.Index()); s != nil {
		s.Call(c)
		rt.countSample(s)
	}
}

// requestSample implements engine.BatchObserver. It sees the keys that a script does not declare, and separates
// the commands of a pipeline. It counts nothing if the batch runs on another node, which samples it instead.
type requestSample struct {
	mixWeight, prefixWeight int64
	atomic                  bool

	step     footprint
	done     meta.Mix
	prefixes prefixSample
	declared [][]byte // the keys of a single script, which are locked even if it does not use them
	watched  [][]byte // a coordinator removes those of other partitions from the batch
	scratch  [16][]byte
}

var requestSamples = sync.Pool{New: func() any { return new(requestSample) }}

// sample returns nil unless the current request is sampled. The caller must pass any other result to countSample.
func (rt *Router) sample(atomic bool, db int) *requestSample {
	mixWeight, prefixWeight := rt.demand.SampleMix(db), int64(0)
	l := rt.host.Layout().In(db)
	if atomic && (l.CanSplit() || l.Kind() == layout.Durable && l.Count() > 1) {
		prefixWeight = rt.demand.Transactions.Sample()
	}
	if mixWeight == 0 && prefixWeight == 0 {
		return nil
	}
	s := requestSamples.Get().(*requestSample)
	s.mixWeight, s.prefixWeight, s.atomic = mixWeight, prefixWeight, atomic
	s.prefixes.cache = nil
	if rt.host.Keyspace.IsCache(db) {
		s.prefixes.cache = rt.host.Keyspace
	}
	s.prefixes.reset(l)
	return s
}

func (rt *Router) countSample(s *requestSample) {
	s.addKeys(s.declared...)
	s.EndStep()
	if s.mixWeight != 0 {
		rt.demand.CountMix(s.prefixes.layout.Kind(), s.done, s.mixWeight)
	}
	if s.prefixWeight != 0 {
		rt.demand.Transactions.Count(s.prefixWeight, s.prefixes.prefixes...)
	}
	*s = requestSample{prefixes: s.prefixes}
	requestSamples.Put(s)
}

func (s *requestSample) addKeys(keys ...[]byte) {
	s.step = s.step.withKeys(s.prefixes.layout.Rules(), keys...)
	if s.prefixWeight != 0 {
		s.prefixes.addKeys(keys...)
	}
}

func (s *requestSample) Begin(t *engine.Batch) {
	s.step, s.done = 0, meta.Mix{}
	s.prefixes.reset(s.prefixes.layout)
	if t.Script != "" {
		s.declared = t.Keys
	}
	s.addKeys(s.watched...)
}

func (s *requestSample) Call(c *engine.Call) {
	switch cmd := c.Cmd; {
	case cmd.Is(command.AllKeys) || cmd.Apart != nil && cmd.Apart(c.Args) != nil:
		s.step = ^footprint(0)
		s.prefixes.addAnyKey()
	case cmd.OneKey() != 0:
		s.addKeys(c.Args[cmd.OneKey()])
	case s.prefixes.keys < maxSampledKeys:
		s.addKeys(cmd.KeysOf(c.Args, s.scratch[:0])...)
	}
}

func (s *requestSample) EndStep() {
	s.step, s.done, s.declared = 0, s.done.Plus(s.step.mix(s.atomic), 1), nil
	s.prefixes.endStep()
}
