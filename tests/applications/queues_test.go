package applications

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/tests/bench/delaynet"
)

// onEachWithDelay is onEach with 0.5 ms each way between the nodes, so that a leader dies with writes
// in flight. If the application's connections are to be cut, the node that dies leads all partitions.
func onEachWithDelay(t *testing.T, run func(t *testing.T, s *scenario, cut bool)) {
	onEachNetwork(t, 500*time.Microsecond, func(t *testing.T, s *scenario, cut bool) {
		if cut {
			s.gatherLeaders()
		}
		run(t, s, cut)
	})
}

// newNetwork returns nil, which stands for loopback, if there is no delay or no permission to create one.
func newNetwork(t *testing.T, delay time.Duration) *delaynet.Network {
	if delay == 0 {
		return nil
	}
	if err := delaynet.Check(); err != nil {
		t.Logf("running without a delay between the nodes: %v", err)
		return nil
	}
	network, err := delaynet.New(nodes, delay)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := network.Close(); err != nil {
			t.Error(err)
		}
	})
	return network
}

// gatherLeaders sends scripts for several partitions to the victim until one node leads all partitions.
func (s *scenario) gatherLeaders() {
	s.t.Helper()
	c := s.victim.Client(s.t)
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		leaders, err := s.cluster.Leaders()
		if err != nil {
			s.t.Fatal(err)
		}
		if len(slices.Compact(leaders)) == 1 {
			return
		}
		script := []string{"EVAL", "return redis.call('DEL', unpack(KEYS))", "16"}
		for p := range 16 {
			script = append(script, keyInPartition(p))
		}
		for range 5 {
			if _, err := c.Do(script...); err != nil {
				s.t.Fatal(err)
			}
		}
	}
	s.t.Fatalf("the leaders have not gathered after %s", patience)
}

func keyInPartition(p int) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("gather:", i); layout.New(16).Of([]byte(key)) == p {
			return key
		}
	}
}
