package host

import (
	"sync"

	"github.com/cachedserver/cached/cluster/meta"
)

// prefixSamplesPerStep is low, because a sample reads every key of its request.
const prefixSamplesPerStep = 64

// PrefixCounter counts one kind of request by key prefix. It has its own sampler, so that other requests cannot hide these.
type PrefixCounter struct {
	sampler
	mu      sync.Mutex
	samples int
	counts  meta.PrefixCounts
}

// Sample returns the weight with which to pass a request to Count, or 0 to skip it.
func (c *PrefixCounter) Sample() int64 { return c.sample() }

// Count adds a sample. It must also be called for a sample without prefixes, so that the sampling rate falls.
func (c *PrefixCounter) Count(weight int64, prefixes ...[]byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, prefix := range prefixes {
		if n := c.counts[string(prefix)]; n != nil { // does not allocate
			n.Requests, n.Samples = n.Requests+float64(weight), n.Samples+1
		} else {
			c.counts.Add(string(prefix), meta.PrefixCount{Requests: float64(weight), Samples: 1})
		}
	}
	if c.samples++; c.samples%prefixSamplesPerStep == 0 {
		c.halve()
	}
}

func (c *PrefixCounter) take() (counts meta.PrefixCounts) {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts, c.counts, c.samples = c.counts, nil, 0
	c.skipMask.Store(0)
	return counts
}
