package network

import "sync/atomic"

// recentPeak is the largest buffer size of any connection in the last one to two seconds. It lets Stats report
// that size without visiting the connections.
type recentPeak struct{ current, previous atomic.Int64 }

func (p *recentPeak) observe(size int64) {
	for {
		old := p.current.Load()
		if size <= old || p.current.CompareAndSwap(old, size) {
			return
		}
	}
}

// rotate starts the next second. The caller must then observe the buffers that are still in use.
func (p *recentPeak) rotate() {
	p.previous.Store(p.current.Load())
	p.current.Store(0)
}

func (p *recentPeak) load() int { return int(max(p.current.Load(), p.previous.Load())) }
