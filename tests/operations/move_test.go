package operations

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// elsewhere are addresses at which no other test's nodes listen.
var elsewhere = []string{"127.0.0.2", "127.0.0.3", "127.0.0.4"}

// moveTo gives a node other ports, at another address.
func moveTo(t *testing.T, b *testcluster.Node, host string) {
	t.Helper()
	e, err := testcluster.FreeEndpoint(host)
	noError(t, err)
	b.SetEndpoint(e)
}

// TestAllNodesMoveToNewAddressesAtOnce stops a cluster and starts it elsewhere, so that nobody lives
// where the others knew him; and then has the nodes live in each other's places.
func TestAllNodesMoveToNewAddressesAtOnce(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(3, "--appendonly", "yes", "--drain-timeout", "0"))
	l := startLoad(t, r, 4, false)
	l.wrote(1000)
	l.end()
	for _, move := range []func(){
		func() {
			for i, b := range r.Nodes() {
				moveTo(t, b, elsewhere[i])
			}
		},
		func() {
			a, b, c := r.Node(0), r.Node(1), r.Node(2)
			first := a.Endpoint()
			a.SetEndpoint(b.Endpoint())
			b.SetEndpoint(c.Endpoint())
			c.SetEndpoint(first)
		},
	} {
		for _, b := range r.Nodes() {
			noError(t, b.Stop(time.Minute))
		}
		move()
		for _, b := range r.Nodes() {
			noError(t, b.Start("--join", testcluster.JoinList(r.Nodes())))
		}
		noError(t, r.AwaitReady(2*time.Minute))
		noError(t, r.AwaitHealthy(time.Minute))
		l.check(r.Node(0))
	}
}

// TestNodesMoveToNewAddressesOneByOne does what Kubernetes does to pods: each comes back elsewhere.
// Values are in memory only.
func TestNodesMoveToNewAddressesOneByOne(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(3))
	l := startLoad(t, r, 4, false)
	l.wrote(1000)
	for i, b := range r.Nodes() {
		noError(t, b.Stop(time.Minute))
		moveTo(t, b, elsewhere[i])
		noError(t, b.Start("--join", testcluster.JoinList(r.Nodes())))
		noError(t, b.AwaitReady(2*time.Minute))
	}
	l.wrote(1000)
	l.end()
	l.check(r.Node(0))
	noError(t, r.AwaitHealthy(time.Minute))
}
