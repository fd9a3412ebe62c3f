package migration

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestASentinelApplicationMovesToAClusterAndBack follows the recipe in docs/operate/moving-data.md.
func TestASentinelApplicationMovesToAClusterAndBack(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	redis := startSentinelDeployment(t, newerServer(t, "Redis8"))
	var sentinels []string
	cluster := testcluster.Run(t, testcluster.Options{Nodes: 3, Setup: func(n *testcluster.Node) error {
		addr := port.Addr(t)
		sentinels, n.Args = append(sentinels, addr), append(n.Args, "--sentinel-port", port.Of(addr))
		return nil
	}})
	must(t, cluster.AwaitSettled(testcluster.Timeout))
	app := startApplication(t, redis.sentinels)
	app.awaitProgress()

	m := migrate(t, redis.primary, cluster.Node(0).Addr(), patient)
	m.await("caught up")
	app.awaitProgress()
	m.cutOver()
	app.connect(sentinels)
	app.awaitProgress()

	named := primaryOf(t, sentinels[0])
	for _, n := range cluster.Nodes() {
		if n.Addr() == named {
			n.Kill()
		}
	}
	if len(cluster.Running()) != 2 {
		t.Fatalf("the Sentinel port names %s, which is not a node", named)
	}
	app.awaitProgress()

	redis.expectNoWritablePrimary(t)
	m.undo()
	back := migrate(t, cluster.Running()[0].Addr(), primaryOf(t, redis.sentinels[0]), "--flush-target", patient)
	back.await("caught up")
	app.awaitProgress()
	back.cutOver()
	app.connect(redis.sentinels)
	app.awaitProgress()

	app.stop()
	primary := dial(t, primaryOf(t, redis.sentinels[0]))
	for i := range app.acked {
		primary.expect(fmt.Sprint("GET counter", i), fmt.Sprint(app.acked[i].Load()))
	}
}

// sentinelDeployment is a primary with two replicas and three Sentinels.
type sentinelDeployment struct {
	primary             string
	replicas, sentinels []string
}

func startSentinelDeployment(t *testing.T, bin string) *sentinelDeployment {
	d := &sentinelDeployment{primary: startRedis(t, bin)}
	for range 2 {
		replica := startRedis(t, bin, "--replicaof", "127.0.0.1", port.Of(d.primary))
		c := dial(t, replica)
		await(t, "a replica", func() bool { return strings.Contains(c.run("INFO replication"), "master_link_status:up") })
		d.replicas = append(d.replicas, replica)
	}
	for range 3 {
		file := filepath.Join(t.TempDir(), "sentinel.conf")
		must(t, os.WriteFile(file, fmt.Appendf(nil, "sentinel monitor mymaster 127.0.0.1 %s 2\n", port.Of(d.primary)), 0o600))
		d.sentinels = append(d.sentinels, peer.Run(t, peer.Sentinel(bin, file)).Addr)
	}
	return d
}

// expectNoWritablePrimary checks that a failover would not lift the fence either.
func (d *sentinelDeployment) expectNoWritablePrimary(t *testing.T) {
	promoted := dial(t, d.replicas[0])
	promoted.run("REPLICAOF NO ONE")
	for _, c := range []client{dial(t, d.primary), promoted} {
		if _, err := c.Do("INCR", "counter0"); err == nil || !strings.Contains(err.Error(), "NOREPLICAS") {
			t.Errorf("INCR after the cutover returned %v, want NOREPLICAS", err)
		}
	}
	promoted.run("REPLICAOF 127.0.0.1 %s", port.Of(d.primary))
}

func primaryOf(t *testing.T, sentinel string) string {
	reply := dial(t, sentinel).run("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster")
	return strings.ReplaceAll(strings.Trim(reply, "[]"), " ", ":")
}

// application increments counters through a Sentinel client. Only its Sentinel addresses change.
type application struct {
	t      *testing.T
	client atomic.Pointer[rueidis.Client]
	acked  [4]atomic.Int64
	stop   func()
}

// incrementOnce lets a worker retry after an unknown outcome. Servers replicate it as INCR and SET.
const incrementOnce = `if redis.call('GET', KEYS[2]) == ARGV[1] then return tonumber(redis.call('GET', KEYS[1])) end
redis.call('SET', KEYS[2], ARGV[1])
return redis.call('INCR', KEYS[1])`

func startApplication(t *testing.T, sentinels []string) *application {
	a := &application{t: t}
	a.connect(sentinels)
	var workers sync.WaitGroup
	var stopped atomic.Bool
	for i := range a.acked {
		workers.Go(func() {
			// A worker finishes its current increment, unless the test has ended.
			for done := true; t.Context().Err() == nil && !t.Failed() && (!done || !stopped.Load()); time.Sleep(2 * time.Millisecond) {
				done = a.increment(i)
			}
		})
	}
	a.stop = func() { stopped.Store(true); workers.Wait() }
	t.Cleanup(func() { a.stop(); (*a.client.Load()).Close() })
	return a
}

func (a *application) connect(sentinels []string) {
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: sentinels, Sentinel: rueidis.SentinelOption{MasterSet: "mymaster"}})
	must(a.t, err)
	if old := a.client.Swap(&c); old != nil {
		(*old).Close()
	}
}

// increment reports whether the increment was acknowledged. Every reply must be exact.
func (a *application) increment(i int) bool {
	ctx, cancel := context.WithTimeout(a.t.Context(), time.Minute)
	defer cancel()
	c, want := *a.client.Load(), a.acked[i].Load()+1
	eval := c.B().Eval().Script(incrementOnce).Numkeys(2).Key(fmt.Sprint("counter", i), fmt.Sprint("request", i)).Arg(strconv.FormatInt(want, 10))
	got, err := c.Do(ctx, eval.Build()).AsInt64()
	if err != nil {
		return false
	}
	if got != want {
		a.t.Errorf("counter%d is %d after %d increments", i, got, want)
	}
	a.acked[i].Store(want)
	return true
}

func (a *application) awaitProgress() {
	a.t.Helper()
	for i := range a.acked {
		goal := a.acked[i].Load() + 20
		await(a.t, "the application's writes", func() bool { return a.t.Failed() || a.acked[i].Load() >= goal })
	}
}
