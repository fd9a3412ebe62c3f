package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/activity"
)

// incidents is a small cluster from cached init on which things go wrong.
type incidents struct {
	*initCluster
	app, operator *asked
	written       int // by fill
}

// TestOneCommandExplainsEachIncident follows the first table of troubleshooting.md.
func TestOneCommandExplainsEachIncident(t *testing.T) {
	suite.Long(t)
	c := &incidents{initCluster: newInitCluster(t, 3)}
	t.Setenv("CACHED_PROFILE", "prod")
	for _, step := range []func(){
		c.createSmall, c.healthyAndFull, c.loggedOutUsers, c.greedyService, c.latencySpike,
		c.flushAll, c.backlog, c.stoppedMirror, c.deadLeader,
	} {
		if step(); t.Failed() {
			return
		}
	}
	// The timeline outlives the incidents and the dead node.
	c.finds("events", `(?s)started evicting.*slow command EVAL.*FLUSHALL.*mirror west has stalled`)
}

func (c *incidents) createSmall() {
	c.run(fmt.Sprintf("init prod --hosts %s --port %d --evict all --sentinel-port 0", strings.Join(c.hosts, ","), c.port))
	var err error
	c.tls, err = (&target{authority: "prod/ca.crt"}).tlsConfig("")
	c.check(err)
	for _, host := range c.hosts {
		file := "prod/nodes/" + host + "/cached.conf"
		c.check(os.WriteFile(file, []byte(strings.Replace(c.read(file), "maxmemory 75%", "maxmemory 96mb", 1)), 0o600))
		c.start(host)
	}
	c.awaitHealthy(3)
	c.app, c.operator = c.dial("app"), c.dial("operator")
}

// await polls until look reports no complaint, and fails with the last one after a minute.
func (c *incidents) await(look func() (complaint string)) {
	c.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		complaint := look()
		if complaint == "" {
			return
		}
		if time.Now().After(end) {
			c.Fatal(complaint)
		}
	}
}

// finds waits until the output of a subcommand matches a regular expression.
func (c *incidents) finds(line, pattern string) {
	c.Helper()
	want := regexp.MustCompile(pattern)
	c.await(func() string {
		_, out, stderr := tool(strings.Fields(line)...)
		if !want.MatchString(out) {
			return fmt.Sprintf("cached %s does not match %q:\n%s%s", line, pattern, out, stderr)
		}
		c.Logf("cached %s\n%s", line, out)
		return ""
	})
}

// send retries a command that fails, because a busy machine can cause an election.
func (c *incidents) send(a *asked, command ...string) (r protocol.Reply) {
	c.Helper()
	c.await(func() string {
		var err error
		if r, err = a.askFor(time.Minute, command...); err != nil {
			return fmt.Sprintf("%s: %v", command[0], err)
		}
		return ""
	})
	return r
}

// decode parses the JSON output of a subcommand, and returns a complaint if it cannot.
func decode(command string, into any) string {
	_, out, stderr := tool(command, "--output", "json")
	if err := json.Unmarshal([]byte(out), into); err != nil {
		return fmt.Sprintf("cached %s: %v\n%s%s", command, err, out, stderr)
	}
	return ""
}

// fill writes new keys with a prefix, 4 MB at a time, until done returns true.
func (c *incidents) fill(prefix string, done func() bool) {
	c.Helper()
	value := strings.Repeat("x", 32<<10)
	for range 250 {
		for range 128 {
			c.written++
			c.send(c.app, "SET", fmt.Sprint(prefix, c.written), value, "EX", "3600")
		}
		if done() {
			return
		}
	}
	c.Fatalf("1 GB of %s keys had no effect:\n%s", prefix, c.run("prefixes"))
}

func (c *incidents) healthyAndFull() {
	c.fill("page:", func() bool { return c.send(c.app, "DBSIZE").Int < int64(c.written)-128 })
	c.finds("events", "started evicting")
	c.await(func() string {
		var s cluster.Status
		if complaint := decode("status", &s); complaint != "" || s.State != "ok" || len(s.Problems)+len(s.Symptoms(s.Commands.Suggest)) > 0 {
			return fmt.Sprintf("%sthe healthy cluster is %s: %+v %q", complaint, s.State, s.Problems, s.Notes)
		}
		var d diagnosis
		complaint := decode("doctor", &d)
		for _, f := range d.Findings {
			if f.Level != levelOK && f.About != "machine" {
				complaint += fmt.Sprintf("doctor warns about the healthy cluster: %+v\n", f)
			}
		}
		return complaint
	})

	var events timeline
	c.await(func() string { return decode("events", &events) })
	var load float64
	_, err := fmt.Sscan(c.read("/proc/loadavg"), &load)
	c.check(err)
	busy := load > float64(runtime.NumCPU()) || slices.ContainsFunc(events, func(e activity.Event) bool { return e.Kind == activity.KindLatency })
	for _, e := range events {
		// On a busy machine, delays and the elections that they cause are real.
		delay := slices.Contains([]string{activity.KindLatency, activity.KindFailover, activity.KindNode}, e.Kind) ||
			strings.Contains(e.Text, "CLUSTERDOWN") || strings.Contains(e.Text, "UNKNOWNOUTCOME")
		if e.Problem && (!busy || !delay) {
			c.Errorf("the healthy cluster has the event %+v", e)
		}
	}
}

func (c *incidents) loggedOutUsers() {
	var sessions []string
	for i := range 100 {
		sessions = append(sessions, fmt.Sprint("session:", i))
		c.send(c.app, "SET", sessions[i], strings.Repeat("s", 32<<10), "EX", "3600")
	}
	missing := -1
	c.fill("report:", func() bool {
		missing = slices.IndexFunc(sessions, func(key string) bool { return c.send(c.app, "EXISTS", key).Int == 0 })
		return missing >= 0
	})
	c.finds("explain "+sessions[missing], `cause +evicted for maxmemory`)
}

func (c *incidents) greedyService() {
	c.fill("report:", func() bool {
		var list prefixes
		return decode("prefixes", &list) == "" && len(list) > 0 && list[0].Name == "report:"
	})
	// The service has the first row and reads none of its keys. The sessions have evictions.
	c.finds("prefixes", `\A.*\n.*"report:" +0 +100\.0 (?s:.*) [1-9]\d* +- +- +"session:"`)
}

func (c *incidents) latencySpike() {
	rounds := 1 << 20
	c.await(func() string {
		began := time.Now()
		c.send(c.app, "EVAL", "local n = 0 for i = 1, tonumber(ARGV[1]) do n = n + i % 7 end return redis.call('SET', KEYS[1], n)", "1", "total", fmt.Sprint(rounds))
		if time.Since(began) < 500*time.Millisecond {
			rounds *= 2
		}
		if _, out, _ := tool("events", "--kind", "latency"); !strings.Contains(out, "slow command EVAL") {
			return "no event for the slow script:\n" + out
		}
		return ""
	})
	c.finds("events --kind latency", `slow command EVAL.*[0-9a-f]{40}`)
}

func (c *incidents) flushAll() {
	c.send(c.operator, "FLUSHALL")
	c.finds("events --kind deletion", `FLUSHALL.*user operator from 127\.`)
	c.finds("explain total", `cause .*flushed`)
}

func (c *incidents) backlog() {
	c.send(c.app, append([]string{"RPUSH", "jobs:mail"}, slices.Repeat([]string{"a job that no worker takes"}, 5000)...)...)
	c.finds("bigkeys", fmt.Sprintf(`\A.*\n.* list .*"jobs:mail" +%d\n`, c.send(c.app, "LLEN", "jobs:mail").Int))
}

func (c *incidents) stoppedMirror() {
	addr := port.Addr(c.T)
	west := c.launch(c.TempDir(), addr, "--port", port.Of(addr), "--http-port", "0", "--cluster-enabled", "yes", "--partitions", "1")
	c.send(c.operator, "MIRROR", "ADD", "west", addr, "PREFIX", "session:")
	c.send(c.app, "SET", "session:new", "1")
	eventually(c.T, "the mirror copies a key", func() bool {
		return strings.HasPrefix(c.exchange(addr, nil, "EXISTS session:new\r\nQUIT\r\n"), ":1")
	})
	west.Kill()
	c.send(c.app, "SET", "session:new", "2")
	c.finds("status", `\A.*: degraded\n(?s:.*)mirror west .*has stalled: .*`+regexp.QuoteMeta(addr))
	c.finds("events --kind mirror", "mirror west has stalled")
}

func (c *incidents) deadLeader() {
	var s cluster.Status
	c.await(func() string { return decode("status", &s) })
	leader := slices.MaxFunc(s.Nodes, func(a, b cluster.NodeStatus) int { return a.Leads - b.Leads })
	c.nodes[slices.Index(c.hosts, leader.Host)].Kill()
	id := regexp.QuoteMeta(leader.ID)
	c.finds("status", "node "+id+" (is|has been) unreachable")
	c.finds("events --kind failover", "failover from leader "+id+"|"+id+" is unreachable")
}
