package client

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"
)

// member is a router's view of one node.
type member struct {
	r       *router
	addr    string // empty for the addresses in the URL
	life    context.Context
	stop    context.CancelFunc
	data    atomic.Pointer[connGroup]
	control *connGroup // for checks, which must not wait behind slow commands
	usage   usage

	state   atomic.Int32 // as this client observes it
	online  atomic.Bool  // as the cluster reports it
	inZone  atomic.Bool
	latency atomic.Int64 // a moving average, in nanoseconds
}

// The states of a member, from best to worst.
const (
	responsive  int32 = iota
	suspect           // a connection broke, or the node is isolated, loading or shutting down
	unchecked         // the first check has had no reply yet
	silent            // a check has had no reply for silentAfter
	unreachable       // a check failed, or has taken a third of the command timeout
)

const silentAfter = 500 * time.Millisecond

func newMember(r *router, addr string) *member {
	m := &member{r: r, addr: addr, control: newConnGroup(r.c, addr)}
	m.life, m.stop = context.WithCancel(r.c.life)
	m.data.Store(newConnGroup(r.c, addr))
	m.state.Store(unchecked)
	return m
}

func (m *member) healthy() bool { return m.state.Load() == responsive && m.online.Load() }

func (m *member) transport(from ReadFrom) rueidis.Client { return m.data.Load().transport(from) }

// watch checks the node until it is removed or the client is closed.
func (m *member) watch() {
	for ok := true; ok; ok = m.usage.wait(m.life) {
		if state := m.check(); m.life.Err() == nil {
			if m.state.Swap(state) == unchecked {
				select {
				case m.r.checked <- struct{}{}:
				default:
				}
			}
		}
	}
}

// check asks the node for its state. While the reply is overdue, it marks the node and has the router
// ask the other nodes about it.
func (m *member) check() int32 {
	opts := &m.r.c.opts
	giveUp := max(2*silentAfter, opts.timeout/3)
	ctx, cancel := context.WithTimeout(m.life, giveUp+opts.dialTimeout)
	defer cancel()
	rc, began, done := m.control.transport(Leader).patiently(), time.Now(), make(chan []rueidis.RedisResult, 1)
	go func() { done <- rc.DoMulti(ctx, rc.B().Ping().Build(), rc.B().Hello().Build()) }()
	for wait := silentAfter; ; wait = checkEvery / 2 {
		select {
		case <-time.After(wait):
			if time.Since(began) >= giveUp {
				m.state.Store(unreachable)
			} else {
				m.state.Store(max(silent, m.state.Load()))
			}
			m.r.usage.note()
		case replies := <-done:
			if replies[0].NonRedisError() != nil {
				return unreachable
			}
			m.latency.Store((3*m.latency.Load() + int64(time.Since(began))) / 4)
			hello, _ := replies[1].AsMap()
			zone, _ := Value{hello["availability_zone"]}.Text()
			health, _ := Value{hello["health"]}.Text()
			m.inZone.Store(zone != "" && zone == opts.zone)
			refusal, refused := rueidis.IsRedisErr(replies[0].Error())
			if health == "leaving" || refused && (refusal.IsClusterDown() || refusal.IsLoading()) {
				return suspect
			}
			return responsive
		}
	}
}

// failOver takes the error of a request. If a connection failed, the node is avoided until its next
// check, and failOver reports whether another node can take the request. m may be nil.
func (m *member) failOver(ctx context.Context, err error) bool {
	if m == nil || ctx.Err() != nil || rueidis.IsRedisNil(err) {
		return false
	}
	if _, unsent := errors.AsType[*dialError](err); !unsent && errors.Is(err, context.DeadlineExceeded) {
		return false
	}
	if _, replied := rueidis.IsRedisErr(err); replied {
		return false
	}
	m.state.CompareAndSwap(responsive, suspect)
	return m.r.anyHealthy()
}

// disconnect ends the calls that wait for the node. Later calls use new connections.
func (m *member) disconnect() { m.data.Swap(newConnGroup(m.r.c, m.addr)).abort() }

func (m *member) close() {
	replies := m.state.Load() < silent
	m.stop()
	m.control.abort()
	if replies {
		m.data.Load().drain()
	}
	m.data.Load().abort()
}
