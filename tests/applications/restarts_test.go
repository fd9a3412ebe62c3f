package applications

import (
	"fmt"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/jobledger"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// jobFramework is an application whose jobs append the line "ID-SIZE" to the file done. Its producer connects to
// the port in CONTROL, enqueues a job for each line "ID SIZE", and replies whether that has succeeded.
type jobFramework struct {
	file             string
	worker, producer []string
	fetchers         int // concurrent pops of one worker process
}

func TestSidekiqKeepsJobsThroughRestartsAndCrashes(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	needs(t, "ruby-sidekiq", "sidekiq")
	const file = "sidekiq_ledger.rb"
	jobFramework{file, []string{"sidekiq", "-r", "./" + file, "-c", "5"}, []string{"ruby", file}, 5}.test(t, suite.Partitions(t, "auto", "16"))
}

func TestCeleryKeepsJobsThroughRestartsAndCrashes(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	py := python(t, "python3-celery", "celery", "redis")
	const file = "celery_ledger.py"
	worker := []string{py, "-m", "celery", "-A", "celery_ledger", "worker", "-P", "solo", "--without-gossip", "--without-mingle", "--without-heartbeat"}
	jobFramework{file, worker, []string{py, file}, 1}.test(t, suite.Partitions(t, "16", "auto"))
}

// test restarts each node in turn, and then crashes each. One worker process always uses the node that stops next.
func (f jobFramework) test(t *testing.T, partitions string) {
	if nodes < 3 {
		t.Skip("the test needs at least three nodes")
	}
	s := newScenario(t, 0, partitions, true, "--appendonly", "yes", "--port-mode", "standalone")
	r := &ledgerRun{scenario: s, dir: folder(t, f.file), ledger: jobledger.New(3 * time.Second), seen: map[string]bool{}}
	backward := slices.Clone(s.nodes)
	slices.Reverse(backward)
	routes := []*forwarder{s.forwarder, forward(t, backward)}
	for _, route := range routes {
		route.sticky.Store(true)
		run(t, r.dir, []string{"REDIS=" + route.url()}, f.worker[0], f.worker[1:]...)
	}
	r.startProducer(f.producer, routes[1])
	r.stopEachNode(true, func(n *testcluster.Node) { r.must(n.Stop(patience)) })
	r.stopEachNode(false, func(n *testcluster.Node) {
		for _, route := range routes {
			if route.nodes[route.first.Load()] == n {
				r.ledger.Fail(jobledger.Failure{Node: n.Index, Pops: f.fetchers, Began: r.ledger.Now(), Outcome: jobledger.Disconnected})
			}
		}
		n.Kill()
	})
}

// ledgerRun is a running jobFramework.
type ledgerRun struct {
	*scenario
	dir      string
	ledger   *jobledger.Ledger
	producer net.Conn
	seen     map[string]bool // the frameworks retry, so a job may run twice
}

func (r *ledgerRun) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *ledgerRun) startProducer(command []string, route *forwarder) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	r.must(err)
	defer l.Close()
	r.must(l.SetDeadline(time.Now().Add(patience)))
	run(r.t, r.dir, []string{"REDIS=" + route.url(), fmt.Sprint("CONTROL=", l.Addr().(*net.TCPAddr).Port)}, command[0], command[1:]...)
	r.producer, err = l.Accept()
	r.must(err)
	r.t.Cleanup(func() { r.producer.Close() })
}

// stopEachNode stops the nodes in turn while jobs are flowing, and then checks the ledger.
func (r *ledgerRun) stopEachNode(graceful bool, stop func(*testcluster.Node)) {
	for _, n := range r.nodes {
		var recovered func()
		r.whileProducing(func() {
			recovered = r.ledger.Outage(n.Index, graceful)
			stop(n)
		})
		r.ledger.AwaitDetection()
		r.whileProducing(func() {})
		r.must(n.Start())
		r.must(r.cluster.AwaitHealthy(patience))
		recovered()
	}
	report := r.check()
	for end := time.Now().Add(time.Minute); len(report.Violations) > 0; report = r.check() {
		if time.Now().After(end) {
			r.t.Fatalf("graceful=%t: %v: %q", graceful, report, report.Violations)
		}
		time.Sleep(200 * time.Millisecond)
	}
	r.t.Logf("graceful=%t: %v", graceful, report)
}

// whileProducing enqueues jobs until the workers have run some and do has returned.
func (r *ledgerRun) whileProducing(do func()) {
	var stop atomic.Bool
	var producing sync.WaitGroup
	defer producing.Wait()
	defer stop.Store(true)
	r.must(r.producer.SetDeadline(time.Now().Add(patience)))
	producing.Go(func() {
		for rnd := rand.New(rand.NewPCG(rand.Uint64(), 0)); !stop.Load(); time.Sleep(5 * time.Millisecond) {
			size, ok := jobledger.Size(rnd), false
			id := r.ledger.Add("", size)
			_, _ = fmt.Fprintln(r.producer, id, size) // the read reports a failure
			if _, err := fmt.Fscanln(r.producer, &ok); err != nil {
				r.t.Errorf("the producer does not reply: %v", err)
				return
			} else if ok {
				r.ledger.Acknowledge(id)
			}
		}
	})
	work := jobs(r.dir)
	work.await(r.t, "done", len(work.runs(r.t, "done"))+30)
	do()
}

var celeryTaskID = regexp.MustCompile(`"job-(\d+-\d+)"`)

// check counts the jobs that have run, and those that Celery will deliver again after its visibility timeout.
func (r *ledgerRun) check() jobledger.Report {
	unacked, err := r.nodes[0].Do("HVALS", "unacked")
	r.must(err)
	found := jobs(r.dir).runs(r.t, "done")
	for _, match := range celeryTaskID.FindAllStringSubmatch(fmt.Sprint(unacked), -1) {
		found[match[1]]++
	}
	for line := range found {
		var id, size int
		if _, err := fmt.Sscanf(line, "%d-%d", &id, &size); err == nil && !r.seen[line] {
			r.seen[line] = true
			r.ledger.Receive(id, size)
		}
	}
	return r.ledger.Check()
}
