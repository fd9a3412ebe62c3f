package multikey

import "sync"

// Pool has runners for any number of goroutines.
type Pool struct {
	o Options

	mu     sync.Mutex
	idle   []*Runner // guarded by mu
	closed bool      // guarded by mu
}

// idleRunners is how many are kept: one takes longer to make than most calls.
const idleRunners = 8

// idleCopied is how much the last call of one may have copied that is kept: what it took is given back
// with the runner.
const idleCopied = 1 << 20

// NewPool returns a pool without runners, to be closed.
func NewPool(o Options) *Pool { return &Pool{o: o} }

// With runs f with a runner.
func (p *Pool) With(f func(*Runner)) error {
	r, err := p.take()
	if err != nil {
		return err
	}
	defer p.give(r)
	f(r)
	return nil
}

func (p *Pool) take() (*Runner, error) {
	p.mu.Lock()
	if n := len(p.idle); n > 0 {
		r := p.idle[n-1]
		p.idle = p.idle[:n-1]
		p.mu.Unlock()
		return r, nil
	}
	p.mu.Unlock()
	return New(p.o)
}

func (p *Pool) give(r *Runner) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.idle) == idleRunners || r.copied > idleCopied {
		r.Close()
		return
	}
	p.idle = append(p.idle, r)
}

// Close frees what the runners hold that are idle; the others follow when they are.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.idle {
		r.Close()
	}
	p.idle, p.closed = nil, true
}
