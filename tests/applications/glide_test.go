package applications

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestGlide runs Valkey GLIDE's standalone client through a forwarder, and its cluster client with the
// client ports as seeds. The same clients must work after a node is killed and after a rolling restart.
func TestGlide(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	if nodes < 3 {
		t.Skip("the test needs at least three nodes")
	}
	env := []string{nodePath(t)}
	s := newScenario(t, 0, "16", true, append([]string{"--leaders-follow-traffic", "no"}, fullMemory...)...)
	var seeds []string
	for _, n := range s.nodes {
		seeds = append(seeds, n.Addr())
	}
	env = append(env, "REDIS="+s.addr, "NODES="+strings.Join(seeds, ","))
	dir := folder(t, "deployment.cjs", "glide_clients.cjs", "glide_app.cjs", "glide_keyspace.cjs")
	fillMemory(t, s.addr)

	app := run(t, dir, env, "node", "glide_app.cjs")
	app.awaitRounds(5)
	s.killLeader()
	check(t, s.cluster.AwaitHealthy(patience))
	app.awaitRounds(5)
	for _, n := range s.nodes {
		check(t, n.Restart())
		check(t, s.cluster.AwaitHealthy(patience))
		app.awaitRounds(5)
	}
	check(t, os.WriteFile(filepath.Join(dir, "stop"), nil, 0o600))
	t.Log(app.wait())

	s.runWithStableTopology(dir, env, "node", "glide_keyspace.cjs")
}

// runWithStableTopology runs a program whose checks hold only while no slot moves, as in Redis Cluster.
// A stalled machine can cause an election at any time, so a failed run counts only if there was none.
func (s *scenario) runWithStableTopology(dir string, env []string, name string, args ...string) {
	s.t.Helper()
	const attempts = 5
	for range attempts {
		check(s.t, s.cluster.AwaitSettled(patience))
		before := s.topology()
		p := run(s.t, dir, env, name, args...)
		p.awaitExit()
		if p.err == nil {
			return
		}
		if s.topology() == before {
			s.t.Fatalf("%s: %v", p.name, p.err)
		}
	}
	s.t.Fatalf("%s failed %d times, and the topology changed during each run", name, attempts)
}

// topology returns a text that changes with every election and with the slot map.
func (s *scenario) topology() string {
	s.t.Helper()
	partitions, err := s.nodes[0].Partitions()
	check(s.t, err)
	slots, err := s.nodes[0].Do("CLUSTER", "SLOTS")
	check(s.t, err)
	var terms []uint64
	for _, p := range partitions {
		terms = append(terms, p.Term)
	}
	return fmt.Sprint(terms, slots)
}
