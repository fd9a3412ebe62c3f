package applications

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

// fault is something that happens to the named machine. Only cached nodes are repaired afterwards.
type fault struct {
	name          string
	begin, repair func(*sentinelServers, *machine) error
}

var sentinelFaults = []fault{
	{"kill", func(_ *sentinelServers, m *machine) error {
		if m.node != nil {
			m.node.Kill()
			return nil
		}
		return m.signal(syscall.SIGKILL)
	}, restart},
	{"freeze",
		func(_ *sentinelServers, m *machine) error { return m.signal(suite.Halt) },
		func(_ *sentinelServers, m *machine) error { return m.signal(suite.Resume) }},
	{"cut off", func(s *sentinelServers, m *machine) (err error) {
		i := slices.Index(s.machines, m)
		for _, j := range []int{(i + 1) % 3, (i + 2) % 3} {
			err = errors.Join(err, s.network.Cut(i, j), s.network.Cut(j, i))
		}
		return err
	}, func(s *sentinelServers, _ *machine) error { s.network.Heal(); return nil }},
	{"drain", func(_ *sentinelServers, m *machine) error {
		if m.node != nil {
			return send(m.data, "NODE", "DRAIN", m.node.ID)
		}
		return send(m.sentinel, "SENTINEL", "FAILOVER", "mymaster")
	}, func(_ *sentinelServers, m *machine) error { return send(m.data, "NODE", "UNDRAIN", m.node.ID) }},
	{"stop", func(_ *sentinelServers, m *machine) error {
		if m.node != nil {
			go m.node.Stop(patience) //nolint:errcheck // restart fails if the node is still running
			return nil
		}
		return m.signal(syscall.SIGTERM)
	}, restart},
}

func restart(_ *sentinelServers, m *machine) error { return m.node.Start() }

func send(addr string, args ...string) error {
	c, err := peer.Dial(addr)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Do(args...)
	return err
}

// TestSentinelClients kills the named node under all clients. TestSentinelFaults has the other faults.
func TestSentinelClients(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	clients, env := sentinelClients(t)
	startCachedSentinels(t, nil, suite.Partitions(t, "16", "auto")).suffer(t, sentinelFaults[0], clients, env)
}

// TestSentinelFaults runs every fault on new servers, and logs the measurements for docs/reference/reliability.md.
func TestSentinelFaults(t *testing.T) {
	runs := number("SENTINEL_RUNS", 0)
	if runs == 0 {
		t.Skip("takes several minutes and needs root: make sentinel runs it")
	}
	clients, env := sentinelClients(t)
	// A lag of one second is the strictest limit that Redis offers, because 0 turns the check off.
	redisArgs := map[string][]string{"Redis": nil, "min-replicas": {"--min-replicas-to-write", "1", "--min-replicas-max-lag", "1"}}
	for _, servers := range []string{"cached", "one partition", "Redis", "min-replicas"} {
		for _, f := range sentinelFaults {
			t.Run(servers+"/"+f.name, func(t *testing.T) {
				for run := range runs {
					t.Run(fmt.Sprint(run+1), func(t *testing.T) {
						network := threeNamespaces(t)
						if args, ok := redisArgs[servers]; ok {
							startRedisSentinels(t, network, args...).suffer(t, f, clients, env)
							return
						}
						partitions := map[string]string{"cached": "16", "one partition": "1"}[servers]
						took := startCachedSentinels(t, network, partitions).suffer(t, f, clients, env)
						if f.name == "kill" && took > 2*time.Second {
							t.Errorf("the answer changed after %s, want at most 2s", took)
						}
					})
				}
			})
		}
	}
}

// suffer applies a fault to the named machine, which is also the first Sentinel of all clients. It returns
// the time until the other Sentinels name a successor. Clients of Redis are measured, but not judged.
func (s *sentinelServers) suffer(t *testing.T, f fault, clients []sentinelClient, env []string) (took time.Duration) {
	victim, err := awaitNamed(s.machines)
	check(t, err)
	others := slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return m == victim })
	running := startSentinelClients(t, clients, append(env, "SENTINELS="+victim.sentinel+","+strings.Join(sentinelAddrs(others), ",")))

	for _, c := range running {
		c.mayExit = victim.node == nil // a Celery worker exits after NOREPLICAS
	}

	var successor *machine
	switched, began := make(chan error, 1), time.Now()
	go func() {
		err := f.begin(s, victim)
		if err == nil {
			successor, err = awaitNamed(others)
		}
		took = time.Since(began)
		switched <- err
	}()
	pollUntil(running, patience, func() bool { return len(switched) > 0 })
	check(t, <-switched)
	pollUntil(running, settleTime, func() bool { return false })
	timeout := patience
	if f.name == "freeze" || victim.node == nil { // some clients may never recover
		timeout = recoveryTimeout
	}
	stuck := awaitProgress(running, timeout)

	lost := countLost(t, running, successor)
	report := fmt.Sprintf("switch %.2f s; %d writes lost; longest pause:", took.Seconds(), lost)
	for _, c := range running {
		if c.exited {
			report += fmt.Sprintf(" %s exited,", c.name)
		} else if stuck[c.name] {
			report += fmt.Sprintf(" %s stuck,", c.name)
		} else {
			report += fmt.Sprintf(" %s %.1f s,", c.name, c.pause.Seconds())
		}
	}
	t.Log(strings.TrimSuffix(report, ","))
	if victim.node == nil {
		return took
	}
	if f.name == "freeze" {
		delete(stuck, "Celery worker") // it can wait for BRPOP without a timeout, also with Redis
	}
	if lost > 0 || len(stuck) > 0 {
		t.Errorf("%d acknowledged writes were lost; clients that did not recover: %v", lost, slices.Sorted(maps.Keys(stuck)))
	}
	check(t, f.repair(s, victim))
	if named, err := awaitNamed(s.machines); err != nil || named != successor {
		t.Errorf("the answer changed again when the node returned: %v", err)
	}
	if stuck := awaitProgress(running, patience); len(stuck) > 0 {
		t.Errorf("clients that were stuck after the node returned: %v", slices.Sorted(maps.Keys(stuck)))
	}
	return took
}

const (
	// settleTime lets a disconnection that follows the switch count towards the clients' pauses.
	settleTime      = 2 * time.Second
	recoveryTimeout = 10 * time.Second
)

// startSentinelClients returns when all clients work.
func startSentinelClients(t *testing.T, clients []sentinelClient, env []string) (running []*runningClient) {
	t.Helper()
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS("testdata")))
	for _, c := range clients {
		running = append(running, &runningClient{sentinelClient: c, process: run(t, dir, env, c.command[0], c.command[1:]...)})
	}
	if stuck := awaitProgress(running, patience); len(stuck) > 0 {
		t.Fatalf("clients that did not start: %v", slices.Sorted(maps.Keys(stuck)))
	}
	for _, c := range running {
		c.pause = 0
	}
	return running
}

func pollUntil(running []*runningClient, timeout time.Duration, done func() bool) {
	for end := time.Now().Add(timeout); !done() && time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		for _, c := range running {
			c.poll()
		}
	}
}

// awaitProgress waits for ten more numbers from each client, and returns the clients that did not print them.
func awaitProgress(running []*runningClient, timeout time.Duration) (stuck map[string]bool) {
	want := map[*runningClient]int{}
	for _, c := range running {
		want[c] = len(c.numbers) + 10
	}
	pollUntil(running, timeout, func() bool {
		stuck = map[string]bool{}
		for c, count := range want {
			if len(c.numbers) < count {
				stuck[c.name] = true
			}
		}
		return len(stuck) == 0
	})
	return stuck
}

func countLost(t *testing.T, running []*runningClient, at *machine) (lost int) {
	t.Helper()
	server, err := peer.Dial(at.data)
	check(t, err)
	defer server.Close()
	for _, c := range running {
		lost += c.lost(t, server)
	}
	return lost
}
