package pubsub

import (
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
)

const audienceLocks = 64

// audience are the subscribers of channels by name.
type audience struct {
	parts [audienceLocks]audiencePart
	n     atomic.Int64 // channels that have subscribers
}

type audiencePart struct {
	mu   sync.Mutex
	subs map[string]map[*Subscriber]struct{} // guarded by mu; none is empty
	_    [40]byte
}

func (a *audience) part(channel []byte) *audiencePart {
	return &a.parts[xxhash.Sum64(channel)%audienceLocks]
}

func (a *audience) add(channel string, s *Subscriber) {
	p := a.part([]byte(channel))
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.subs == nil {
		p.subs = make(map[string]map[*Subscriber]struct{})
	}
	set := p.subs[channel]
	if set == nil {
		set = make(map[*Subscriber]struct{})
		p.subs[channel] = set
		a.n.Add(1)
	}
	set[s] = struct{}{}
}

func (a *audience) remove(channel string, s *Subscriber) {
	p := a.part([]byte(channel))
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.subs[channel], s)
	if set, there := p.subs[channel]; there && len(set) == 0 {
		delete(p.subs, channel)
		a.n.Add(-1)
	}
}

func (a *audience) has(channel string, s *Subscriber) bool {
	p := a.part([]byte(channel))
	p.mu.Lock()
	defer p.mu.Unlock()
	_, there := p.subs[channel][s]
	return there
}

func (a *audience) len() int { return int(a.n.Load()) }

func (a *audience) count(channel []byte) int {
	p := a.part(channel)
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.subs[string(channel)])
}

// names are the channels that match a pattern; nil: all.
func (a *audience) names(pattern []byte) (names []string) {
	for i := range a.parts {
		p := &a.parts[i]
		p.mu.Lock()
		for name := range p.subs { // order: as in Redis, none
			if pattern == nil || matches(pattern, []byte(name)) {
				names = append(names, name)
			}
		}
		p.mu.Unlock()
	}
	return names
}
