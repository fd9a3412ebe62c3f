package operations

import (
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/tests/suite"
)

// elsewhere are addresses at which no other test's nodes listen.
var elsewhere = []string{"127.0.0.2", "127.0.0.3", "127.0.0.4"}

// moveTo gives a node other ports, at another address.
func (b *box) moveTo(host string) {
	b.moved.Store(&place{host, freePorts(b.rack.t)})
}

// buses are the addresses that a join list has for all nodes.
func (r *rack) buses() string {
	var list []string
	for _, b := range r.boxes {
		list = append(list, b.at(10000))
	}
	return strings.Join(list, ",")
}

// TestAllNodesMoveToNewAddressesAtOnce stops a cluster and starts it elsewhere, so that nobody lives
// where the others knew him; and then has the nodes live in each other's places.
func TestAllNodesMoveToNewAddressesAtOnce(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := newRack(t, 3, "--appendonly", "yes", "--drain-timeout", "0")
	l := r.startLoad(4, false)
	l.wrote(1000)
	l.end()
	for _, move := range []func(){
		func() {
			for i, b := range r.boxes {
				b.moveTo(elsewhere[i])
			}
		},
		func() {
			a, b, c := r.boxes[0], r.boxes[1], r.boxes[2]
			first := a.moved.Load()
			a.moved.Store(b.moved.Load())
			b.moved.Store(c.moved.Load())
			c.moved.Store(first)
		},
	} {
		for _, b := range r.boxes {
			b.stop(time.Minute)
		}
		move()
		for _, b := range r.boxes {
			b.start("--join", r.buses())
		}
		r.awaitReady(2 * time.Minute)
		r.isWhole()
		l.check(r.boxes[0])
	}
}

// TestNodesMoveToNewAddressesOneByOne does what Kubernetes does to pods: each comes back elsewhere.
// Values are in memory only.
func TestNodesMoveToNewAddressesOneByOne(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := newRack(t, 3)
	l := r.startLoad(4, false)
	l.wrote(1000)
	for i, b := range r.boxes {
		b.stop(time.Minute)
		b.moveTo(elsewhere[i])
		b.start("--join", r.buses())
		b.awaitReady(2 * time.Minute)
	}
	l.wrote(1000)
	l.end()
	l.check(r.boxes[0])
	r.isWhole()
}

// isWhole waits until the cluster is one of three nodes, and has all copies.
func (r *rack) isWhole() {
	r.t.Helper()
	r.boxes[0].await("the same cluster", time.Minute, func(s *cluster.Status) bool {
		return s.State == "ok" && len(s.Nodes) == 3 && s.Healthy == s.Count
	})
}
