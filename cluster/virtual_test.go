package cluster

import (
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/internal/test/suite"
)

// networks has the network in memory of each test that runs in virtual time: start opens
// its nodes there.
var networks sync.Map // *testing.T: *sim.Sim

// virtual runs a test in virtual time and beside others: what its nodes wait for takes no
// time. Nobody may wait for a mutex that is held until a time has passed: it does not pass then.
func virtual(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	t.Parallel()
	suite.Virtual(t, func(t *testing.T) {
		net := sim.New(sim.Options{Seed: 1, MinDelay: 50 * time.Microsecond, MaxDelay: 200 * time.Microsecond})
		networks.Store(t, net)
		t.Cleanup(func() {
			networks.Delete(t)
			net.Close()
			time.Sleep(time.Minute) // memberlist's probes end by themselves
		})
		test(t)
	})
}

// network returns the network of a virtual test.
func network(t *testing.T) *sim.Sim {
	t.Helper()
	net, _ := networks.Load(t)
	return net.(*sim.Sim)
}
