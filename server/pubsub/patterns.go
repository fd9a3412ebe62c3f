package pubsub

import (
	"sync"
	"sync/atomic"
)

// patterns are the subscribers of patterns.
type patterns struct {
	sending sync.Mutex // gives all subscribers the same order of messages, so that they can share them

	n     atomic.Int64
	bytes atomic.Int64 // lengths of all
	mu    sync.RWMutex
	subs  map[string]map[*Subscriber]struct{} // guarded by mu; none is empty
	// list are the keys of subs, nil when they are to be collected anew; guarded by mu.
	// What it holds is never changed, so that patterns are matched without the lock.
	list []string
}

func (p *patterns) add(pattern string, s *Subscriber) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.subs == nil {
		p.subs = make(map[string]map[*Subscriber]struct{})
	}
	if p.subs[pattern] == nil {
		p.subs[pattern] = make(map[*Subscriber]struct{})
		p.bytes.Add(int64(len(pattern)))
		if p.list != nil {
			p.list = append(p.list, pattern)
		}
	}
	p.subs[pattern][s] = struct{}{}
	p.n.Store(int64(len(p.subs)))
}

func (p *patterns) remove(pattern string, s *Subscriber) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.subs[pattern], s)
	if set, there := p.subs[pattern]; there && len(set) == 0 {
		delete(p.subs, pattern)
		p.bytes.Add(-int64(len(pattern)))
		p.list = nil
	}
	p.n.Store(int64(len(p.subs)))
}

func (p *patterns) has(pattern string, s *Subscriber) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	_, there := p.subs[pattern][s]
	return there
}

func (p *patterns) len() int { return int(p.n.Load()) }

func (p *patterns) count(pattern []byte) int {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return len(p.subs[string(pattern)])
}

// all are the patterns that somebody listens to.
func (p *patterns) all() []string {
	p.mu.RLock()
	list := p.list
	p.mu.RUnlock()
	if list != nil {
		return list
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.list == nil {
		p.list = make([]string, 0, len(p.subs))
		for pattern := range p.subs { // order: all are matched
			p.list = append(p.list, pattern)
		}
	}
	return p.list
}

// matching are the patterns that a channel's name matches. No lock is held
// meanwhile: with many patterns and a long name it takes seconds.
func (p *patterns) matching(channel []byte) (found []string) {
	if p.len() == 0 {
		return nil
	}
	for _, pattern := range p.all() {
		if matches([]byte(pattern), channel) {
			found = append(found, pattern)
		}
	}
	return found
}

// receivers counts the subscriptions whose patterns match a channel.
func (p *patterns) receivers(channel []byte) (n int) {
	matched := p.matching(channel)
	p.mu.RLock()
	defer p.mu.RUnlock()
	for _, pattern := range matched {
		n += len(p.subs[pattern])
	}
	return n
}

// mostMatching is up to how much a loop matches at a time: the lengths of all patterns
// times that of the name.
const mostMatching = 1 << 20

// send gives a message to those who listen to patterns that matched.
func (p *patterns) send(matched []string, m Message, body []byte) (n int) {
	p.sending.Lock()
	defer p.sending.Unlock()
	p.mu.RLock()
	defer p.mu.RUnlock()
	for _, pattern := range matched {
		if set := p.subs[pattern]; set != nil {
			form := newForms(body, wordPMessage, plain([]byte(pattern)), plain(m.Channel), m.Payload)
			n += form.send(&m, set)
		}
	}
	return n
}
