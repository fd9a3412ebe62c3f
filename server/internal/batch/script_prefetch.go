package batch

import (
	"sync/atomic"

	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/multikey"
)

// scriptPrefetcher implements engine.Prefetcher. It requests copies only after an earlier run of the
// script could have used one, so scripts that only write pay nothing.
type scriptPrefetcher struct{ h *scriptHost }

func (p scriptPrefetcher) wanted() *atomic.Bool {
	if p.h.function != nil {
		return &p.h.function.Prefetch
	}
	return &p.h.script.Prefetch
}

func (p scriptPrefetcher) Request(key []byte) [][]byte {
	if !p.wanted().Load() {
		return nil
	}
	return multikey.PrefetchCall(key)
}

func (p scriptPrefetcher) Read(c *engine.Call, fetched []byte) (reply []byte) {
	switch {
	case !multikey.ReadsCopy(c.Cmd, c.Args):
	case fetched != nil:
		// Without a runner, reply stays nil and the call is sent to its partition.
		_ = p.h.runner.srv.o.Parts.With(func(r *multikey.Runner) { reply = r.ReadCopy(&c.Call, fetched) })
	case p.h.declares(c.Args[1]):
		p.wanted().Store(true)
	}
	return reply
}
