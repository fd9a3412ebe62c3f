package session_test

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/internal/session"
	"github.com/cachedserver/cached/server/network"
)

// onThreeAndSixNodes runs a test in virtual time.
func onThreeAndSixNodes(t *testing.T, test func(*faultyCluster)) {
	for _, nodes := range []int{3, 6} {
		for _, partitions := range []string{"auto", "16"} {
			t.Run(fmt.Sprint(nodes, " nodes, partitions ", partitions), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					g := startFaultyCluster(t, nodes, partitions)
					defer g.close()
					defer g.kill()
					test(g)
				})
			})
		}
	}
}

// renew is prepare for any number of nodes. It creates no keys.
func (g *faultyCluster) renew() {
	g.network.HealAll()
	time.Sleep(3 * time.Second)
	g.await("a healthy cluster", g.healthy)
	g.runs++
	g.order = nil
	for i := range g.servers {
		g.order = append(g.order, (g.leaderOf("0")+i)%len(g.servers))
	}
	g.keys = strings.NewReplacer("$a", fmt.Sprint("{0}", g.runs), "$b", fmt.Sprint("{1}", g.runs))
}

func TestDepartedWorkersTakeNoJobs(t *testing.T) {
	suite.Long(t)
	onThreeAndSixNodes(t, func(g *faultyCluster) {
		for _, fault := range []time.Duration{200 * time.Millisecond, 4 * time.Second} {
			g.renew()
			pops := []string{"BRPOP $a 0", "BLPOP $b $a 0", "BLMPOP 0 1 $a LEFT COUNT 2", "BZPOPMIN $az 0"}
			if fault > time.Second { // nothing undoes a move, so this checks that the next leader does not run it
				pops = append(pops, "BLMOVE $a $amoved LEFT LEFT 0")
			}
			var workers []*pipedClient
			for i, pop := range append(pops, pops...) {
				workers = append(workers, g.dial(1+i/len(pops)))
				workers[i].send(pop)
			}
			time.Sleep(100 * time.Millisecond)
			g.isolate(0)
			for _, w := range workers {
				w.Conn.Close()
			}
			time.Sleep(50 * time.Millisecond)
			producer := g.dial(2)
			producer.send("RPUSH $a 1 2 3 4 5 6 7 8 9 10 11 12; ZADD $az 1 x 2 y")
			time.Sleep(fault)
			g.network.HealAll()
			time.Sleep(3 * time.Second)
			producer.expect("LLEN $a; ZRANGE $az 0 -1 WITHSCORES", "12; 2; 12; x 1 y 2")
		}
	})
}

func TestJobIsDeliveredOrPutBackWheneverItsWorkerIsKilled(t *testing.T) {
	suite.Long(t)
	onThreeAndSixNodes(t, func(g *faultyCluster) {
		g.renew()
		producer := g.dial(2)
		for _, pop := range []string{"BRPOP $a 0", "BRPOP $b $a 0"} {
			for step := range 30 {
				node := step % 2
				worker := g.dial(node)
				id, _ := strconv.ParseUint(worker.do("CLIENT ID"), 10, 64)
				worker.send(pop)
				time.Sleep(50 * time.Millisecond)
				producer.send("RPUSH $a job")
				time.Sleep(time.Duration(step)*linkDelay/2 + 7*time.Microsecond)
				connByID(g.servers[g.order[node]], id).Kill(network.ErrKilled)
				time.Sleep(100 * time.Millisecond)
				producer.expect("LLEN $a; DEL $a", fmt.Sprintf("1; %d; %[1]d", 1-len(worker.in)))
			}
		}
	})
}

func TestStandaloneNodePutsBackAnUnwrittenJob(t *testing.T) {
	srv := start(t, "--save", "")
	producer, worker := dial(t, srv), dial(t, srv)
	conn := connByID(srv, uint64(worker.Do("CLIENT ID").Int))
	worker.Send("BLPOP q 0")
	servertest.Eventually(t, "the worker blocks", func() bool { return srv.Sessions().BlockedClients() == 1 })
	conn.Post(func(c *network.Conn) {
		srv.Sessions().ProposeUndo(0, [][]byte{[]byte("RPUSH"), []byte("q"), []byte("job")})
		c.Kill(network.ErrKilled)
	})
	if got := worker.rest(); got != "" {
		t.Errorf("the worker received %q", got)
	}
	producer.eventually("LLEN q", "(integer) 1")
}

func TestJobThatStaysInTheOutputBufferIsPutBack(t *testing.T) {
	srv := start(t, "--save", "")
	producer, worker := dial(t, srv), dial(t, srv)
	conn := connByID(srv, uint64(worker.Do("CLIENT ID").Int))
	producer.Expect("RPUSH q written unwritten", "(integer) 2")
	worker.Do("BLPOP q 0")
	conn.Post(func(c *network.Conn) {
		s := c.Session.(*session.Session)
		args := bytes.Fields([]byte("BLMPOP 0 1 q RIGHT"))
		cmd, _ := srv.Table.Resolve(args)
		c.Out().Raw(make([]byte, 32<<20)) // more than the sockets take
		mark := c.Out().Mark()
		c.Out().Raw([]byte("*2\r\n$1\r\nq\r\n*1\r\n$4\r\nlast\r\n"))
		s.WithholdPop(cmd, args, c.Out(), mark)
		s.Caller().SetDB(1)
	})
	servertest.Eventually(t, "the output stalls", func() bool { return conn.OutputSize() > 0 })
	conn.Kill(network.ErrKilled)
	producer.eventually("LRANGE q 0 -1", "1) \"unwritten\"\n2) \"last\"")
}

func TestJobOfADepartedWorkerIsPutBackAfterAnOutage(t *testing.T) {
	suite.Long(t)
	inBothLayouts(t, func(g *faultyCluster) {
		g.renew()
		worker, producer := g.dial(1), g.dial(0)
		worker.send("BRPOP $a 0")
		time.Sleep(100 * time.Millisecond)
		g.isolate(1)
		producer.expect("RPUSH $a job", "1")
		time.Sleep(50 * time.Millisecond)
		producer.expect("LLEN $a", "0")
		worker.Conn.Close()
		time.Sleep(20 * time.Second)
		g.network.HealAll()
		g.await("the job", func() bool { return g.dial(0).do("LLEN $a") == "1" })
	})
}

// The worker waits for its reply. After a long outage, its node closes the connection instead.
func TestJobIsPutBackIfItsPopHasAnUnknownOutcome(t *testing.T) {
	suite.Long(t)
	inBothLayouts(t, func(g *faultyCluster) {
		for _, c := range []struct {
			outage    time.Duration
			delivered bool
			queue     string
		}{{time.Second, true, "-"}, {20 * time.Second, false, "job"}} {
			g.renew()
			worker, producer := g.dial(1), g.dial(0)
			worker.send("BRPOP $a 2")
			time.Sleep(100 * time.Millisecond)
			g.isolate(1)
			producer.expect("RPUSH $a job", "1")
			time.Sleep(50 * time.Millisecond)
			producer.expect("LLEN $a", "0")
			time.Sleep(c.outage)
			g.network.HealAll()
			time.Sleep(10 * time.Second)
			reply, connected := <-worker.in
			got, queue := flatten(reply), producer.do("LRANGE $a 0 -1")
			if connected != c.delivered || strings.HasSuffix(got, " job") != c.delivered || queue != c.queue {
				g.t.Errorf("after %v, the worker (connected: %v) has %q and the queue %q", c.outage, connected, got, queue)
			}
		}
	})
}

// The worker's connection has no buffer, so the node writes exactly the bytes that the worker reads.
func TestUnreadJobsOfAnySizeArePutBackInOrder(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			v := startVirtual(t, nodes, "--save", "")
			defer v.close()
			if nodes > 1 {
				// The delay lets the node read all requests before its first reply. A reader that waits for the mutex
				// of a blocked writer would stop the virtual clock.
				v.network.Set(sim.Options{MinDelay: 10 * time.Microsecond})
			}
			producer := v.clients[0]
			for _, c := range []struct{ jobs, size int }{{3, 1 << 20}, {400, 4}, {50, 5 << 10}} {
				jobs := make([]string, c.jobs)
				for i := range jobs {
					jobs[i] = fmt.Sprintf("%04d", i) + strings.Repeat("j", c.size-4)
					producer.Do("RPUSH q " + jobs[i])
				}
				worker := newClient(t, v.ports[nodes-1].Dial())
				go worker.Conn.Write([]byte(strings.Repeat("BLPOP q 0\r\n", c.jobs)))
				reply := fmt.Sprintf("*2\r\n$1\r\nq\r\n$%d\r\n%s\r\n", c.size, jobs[0])
				if _, err := io.ReadFull(worker.Conn, make([]byte, 2*len(reply)-1)); err != nil { // one job, and nearly another
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				worker.Conn.Close()
				time.Sleep(5 * time.Second)
				var got []string
				for _, job := range producer.Do("LRANGE q 0 -1").Elems {
					got = append(got, string(job.Str))
				}
				if nodes > 1 { // pops that were received still run, and are put back one at a time
					slices.Sort(got)
				}
				if !slices.Equal(got, jobs[1:]) {
					t.Errorf("%d nodes, %+v: the queue has %d jobs, starting with %.4q", nodes, c, len(got), got[:min(len(got), 5)])
				}
				producer.Do("DEL q")
			}
		})
	}
}

// The workers start one after another, so that their node is cut off at each stage of a transaction. The outage is
// longer than any request waits. Half of the workers leave, and the others get an error.
func TestPopInATransactionLosesNoJobAfterAnUnknownOutcome(t *testing.T) {
	suite.Long(t)
	synctest.Test(t, func(t *testing.T) {
		g := startFaultyCluster(t, 3, "16")
		defer g.close()
		defer g.kill()
		for _, pop := range []string{"BLPOP $cq# $aq# 0", "EVAL return(1) 1 $aq#; BLPOP $aq# 0"} {
			g.prepare()
			producer, workers := g.dial(0), make([]*pipedClient, 16)
			of := func(i int, commands string) string { return strings.ReplaceAll(commands, "#", strconv.Itoa(i)) }
			for i := range workers {
				workers[i] = g.dial(1)
				producer.do(of(i, "RPUSH $aq# 1 2 job"))
				for range session.MinDrains { // later pops skip the poll
					workers[i].do(of(i, pop))
				}
			}
			for i, worker := range workers {
				worker.send(of(i, pop))
				time.Sleep(linkDelay * 3 / 4)
			}
			g.isolate(1)
			time.Sleep(50 * time.Millisecond)
			for i := 0; i < len(workers); i += 2 {
				workers[i].Conn.Close()
			}
			time.Sleep(15 * time.Second)
			g.network.HealAll()
			time.Sleep(10 * time.Second)
			for i, worker := range workers {
				want := "job"
				for len(worker.in) > 0 {
					if strings.HasSuffix(flatten(<-worker.in), " job") {
						want = "-"
					}
				}
				if got := producer.do(of(i, "LRANGE $aq# 0 -1")); got != want {
					t.Errorf("%s: the queue has %q, want %q", of(i, pop), got, want)
				}
			}
		}
	})
}

// The leader defers a pop with a large reply. The workers start one after another, so that their node is cut off at
// each stage of the repeated call.
func TestDeferredPopTakesItsJobOnceAcrossAnOutage(t *testing.T) {
	suite.Long(t)
	synctest.Test(t, func(t *testing.T) {
		g := startFaultyCluster(t, 3, "1")
		defer g.close()
		defer g.kill()
		g.prepare()
		producer, workers := g.dial(0), make([]*pipedClient, 16)
		producer.expect("CONFIG SET maxmemory 256mb", "OK")
		for i := range workers {
			workers[i] = g.dial(1)
			producer.expect(fmt.Sprintf("EVAL return(redis.call(ARGV[1],KEYS[1],ARGV[2]:rep(400000))) 1 $aq%d RPUSH j", i), "1")
		}
		for i, worker := range workers {
			worker.send(fmt.Sprintf("BLPOP $aq%d 0", i))
			time.Sleep(linkDelay / 2)
		}
		g.isolate(1)
		time.Sleep(5 * time.Second)
		g.network.HealAll()
		time.Sleep(10 * time.Second)
		for i, worker := range workers {
			received := len((<-worker.in).Elems) / 2
			if queued := producer.do(fmt.Sprintf("LLEN $aq%d", i)); queued != strconv.Itoa(1-received) {
				t.Errorf("worker %d has %d jobs, and its queue has %s", i, received, queued)
			}
		}
	})
}

// The worker does not read its reply, so the job is put back when the worker leaves.
func TestJobThatIsPutBackSharesTheFateOfItsKey(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			v := startVirtual(t, nodes, "--save", "", "--partitions", "16", "--maxmemory-policy", "noeviction")
			defer v.close()
			admin := v.clients[0]
			run := func(commands string) (last string) {
				for line := range strings.SplitSeq(commands, "; ") {
					last = flatten(admin.Do(line))
				}
				return last
			}

			const forever = "4102444800000"
			for _, c := range []struct{ before, meanwhile, after, want string }{
				{"PEXPIREAT q " + forever, "PING", "PEXPIRETIME q", forever},
				{"PEXPIREAT q " + forever, "$push", "PEXPIRETIME q", "-1"},
				{"PEXPIRE q 500", "PING", "EXISTS q", "0"},
				{"PING", "FLUSHDB", "EXISTS q", "0"},
				{"PING", "FLUSHALL", "EXISTS q", "0"},
				{"PING", "SELECT 1; FLUSHDB; SELECT 0", "EXISTS q", "1"},
				{"FLUSHALL; $push", "PING", "EXISTS q", "1"},
				{"PING", "CONFIG SET maxmemory 1", "EXISTS q", "1"},
			} {
				for pop, push := range map[string]string{
					"BLPOP q 0":                       "RPUSH q job",
					"BLMPOP 0 2 other q RIGHT":        "RPUSH q job",
					"EVAL return(1) 1 q\r\nBRPOP q 0": "RPUSH q job",
					"BZPOPMIN other q 0":              "ZADD q 1 job",
				} {
					run(push + "; " + strings.ReplaceAll(c.before, "$push", push))
					worker := v.ports[nodes-1].Dial()
					go worker.Write([]byte(pop + "\r\n"))
					if strings.HasPrefix(pop, "EVAL") {
						go io.ReadFull(worker, make([]byte, len(":1\r\n")))
					}
					time.Sleep(100 * time.Millisecond)
					if run("EXISTS q") != "0" {
						t.Fatalf("%d nodes: %q took no job", nodes, pop)
					}

					run(strings.ReplaceAll(c.meanwhile, "$push", push))
					time.Sleep(time.Second)
					worker.Close()
					time.Sleep(time.Second)
					if got := run(c.after); got != c.want {
						t.Errorf("%d nodes, %q, %+v: got %s", nodes, pop, c, got)
					}
					run("CONFIG SET maxmemory 0; DEL q")
					time.Sleep(time.Second)
				}
			}
		})
	}
}
