package applications

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// outageTime is longer than cluster-write-timeout. Every consumer outlives a stop of Redis for this long.
const outageTime = 15 * time.Second

// consumer is a worker or subscriber. It appends the last argument of its producer to the file done.
type consumer struct {
	name             string
	worker, producer []string
	process, sender  *program
}

// consumers are all workers and subscribers, connected to one address.
type consumers struct {
	t      *testing.T
	addr   string
	env    []string
	all    []*consumer
	rounds int
}

func startConsumers(t *testing.T, addr string) *consumers {
	needs(t, "ruby-sidekiq", "sidekiq")
	py, url := python(t, "python3-celery, python3-rq and python3-channels-redis", "celery", "rq", "channels_redis"), "redis://"+addr
	c := &consumers{t: t, addr: addr, env: []string{nodePath(t), "REDIS=" + url}, all: []*consumer{
		// With gossip, mingle and heartbeats, Celery 5.2 often stops fetching after it reconnects, with Redis too.
		{name: "Celery", worker: []string{py, "-m", "celery", "-A", "celery_jobs", "worker", "-P", "solo", "--without-gossip", "--without-mingle", "--without-heartbeat"},
			producer: []string{py, "-c", "import sys, celery_jobs; celery_jobs.square.delay(int(sys.argv[1]))"}},
		{name: "RQ", worker: []string{py, "-m", "rq.cli", "worker", "--url", url},
			producer: []string{py, "-c", "import sys, redis, rq; rq.Queue(connection=redis.from_url(sys.argv[1])).enqueue('jobs.work', int(sys.argv[2]))", url}},
		{name: "Sidekiq", worker: []string{"sidekiq", "-r", "./sidekiq_jobs.rb", "-c", "2"},
			producer: []string{"ruby", "-r", "./sidekiq_jobs.rb", "-e", "Job.perform_async(ARGV[0])"}},
		{name: "Channels", worker: []string{py, "outage_channels.py"}, producer: []string{py, "outage_channels.py"}},
	}}
	for _, name := range []string{"bullmq", "ioredis", "node-redis", "socket.io"} {
		c.all = append(c.all, &consumer{name: name, worker: []string{"node", "outage_node.cjs", name, "work"}, producer: []string{"node", "outage_node.cjs", name, "send"}})
	}
	for _, x := range c.all {
		dir := folder(t, "jobs.py", "celery_jobs.py", "sidekiq_jobs.rb", "outage_channels.py", "outage_node.cjs")
		x.process = run(t, dir, c.env, x.worker[0], x.worker[1:]...)
	}
	c.check("the start")
	return c
}

// check sends a number to every consumer, and waits until each has recorded it.
func (c *consumers) check(event string) {
	c.rounds++
	number, began := strconv.Itoa(c.rounds), time.Now()
	for _, x := range c.all {
		c.send(x, number)
	}
	for _, x := range c.all {
		if err := c.await(x, number); err != nil {
			c.t.Errorf("%s after %s: %v", x.name, event, err)
		}
	}
	if c.t.Failed() {
		c.t.FailNow()
	}
	c.t.Logf("all consumers work %v after %s", time.Since(began).Round(time.Second), event)
}

func (c *consumers) send(x *consumer, number string) {
	x.sender = run(c.t, x.process.cmd.Dir, c.env, x.producer[0], append(x.producer[1:], number)...)
}

// await restarts a producer that fails, because a new Sentinel master may disconnect it.
func (c *consumers) await(x *consumer, number string) error {
	defer func() { x.sender.kill() }()
	p := x.process
	for timeout := time.After(patience); jobs(p.cmd.Dir).runs(p.t, "done")[number] == 0; time.Sleep(20 * time.Millisecond) {
		select {
		case <-p.done:
			return errors.New("it has exited")
		case <-timeout:
			return errors.New("it receives nothing")
		case <-x.sender.done:
			if x.sender.err != nil {
				c.t.Logf("the producer of %s failed: %s", x.name, x.sender.log.String())
				c.send(x, number)
			}
		default:
		}
	}
	return nil
}

// awaitIdle waits until RQ blocks again. It exits if an outage begins while it records a result, with Redis too.
func (c *consumers) awaitIdle() {
	conn, err := peer.Dial(c.addr)
	if err != nil {
		c.t.Fatal(err)
	}
	defer conn.Close()
	blocked := regexp.MustCompile(`flags=b .* cmd=(blpop|blmove)`)
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if clients, _ := conn.Do("CLIENT", "LIST"); blocked.MatchString(fmt.Sprint(clients)) {
			return
		}
	}
	c.t.Fatal("RQ does not wait for a job")
}

// TestConsumersOutliveARedisOutage is the control for TestConsumersOutliveOutages.
func TestConsumersOutliveARedisOutage(t *testing.T) {
	suite.Applications(t)
	if suite.Nightly(0, 1) == 0 {
		t.Skip("set NIGHTLY=1 to run this test")
	}
	t.Parallel()
	needs(t, "redis-server", "redis-server")
	redis := peer.Run(t, peer.Redis("redis-server", "--appendonly", "yes", "--dir", t.TempDir()))
	c := startConsumers(t, redis.Addr)
	c.awaitIdle()
	redis.Kill()
	time.Sleep(outageTime)
	if err := redis.Restart(); err != nil {
		t.Fatal(err)
	}
	c.check("a restart")
}

// TestConsumersOutliveOutages uses the settings of cached init --evict.
func TestConsumersOutliveOutages(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	cluster := testcluster.Run(t, testcluster.Options{Nodes: 3, Setup: testcluster.EnableSentinel, Args: []string{
		"--partitions", suite.Partitions(t, "auto", "16"), "--maxmemory", "128mb", "--maxmemory-policy", "noeviction",
		"--appendonly", "yes", "--cluster-write-timeout", "10", "--port-mode", "standalone",
	}})
	must(cluster.AwaitSettled(patience))
	own, others := cluster.Node(0), cluster.Nodes()[1:]
	c := startConsumers(t, own.Addr())
	endOutage := func(event string) {
		time.Sleep(outageTime)
		for _, n := range others {
			must(n.Start())
		}
		must(cluster.AwaitHealthy(patience))
		c.check(event)
	}

	c.awaitIdle()
	for _, n := range others {
		n.Kill()
	}
	endOutage("a quorum loss")

	c.awaitIdle()
	_, err := own.Do("NODE", "PREPARESTOP")
	must(err)
	for _, n := range cluster.Nodes() {
		must(n.Stop(patience))
	}
	must(own.Start())
	endOutage("a full restart")
}
