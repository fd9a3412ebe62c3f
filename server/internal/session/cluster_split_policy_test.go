package session_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/placement"
)

// withGrowingCluster runs a test on one node with one replica, and shortens the split delay to 10 s.
func withGrowingCluster(t *testing.T, test func(t *testing.T, g *faultyCluster, addSpare func())) {
	synctest.Test(t, func(t *testing.T) {
		g := &faultyCluster{order: []int{0, 1}, keys: strings.NewReplacer()}
		g.virtualNodes = newVirtual(t, 2, "--partitions", "auto", "--replicas", "1", "--maxmemory", "4gb", "--appendonly", "yes", "--cluster-write-timeout", "2")
		g.adjust = func(_ int, o *Options) {
			o.AdjustCluster = func(o *cluster.Options) { o.SplitDelay = 10 * time.Second }
		}
		g.servers = g.servers[:1]
		g.start()
		defer g.close()
		defer g.kill()
		test(t, g, func() {
			g.servers = g.servers[:2]
			g.startNode(1)
			if err := g.servers[1].Recover(); err != nil {
				t.Fatal(err)
			}
		})
	})
}

// runTransactions runs each kind of transaction on its own prefixes for some minutes, beside commands that need no rule.
func runTransactions(c *client) {
	c.Do("SETRANGE page:large 500000 x")
	for i := range 40 {
		for _, line := range []string{
			"MULTI", "SET session:$ x", "SADD user:$ x", "EXEC",
			"WATCH cart:$", "MULTI", "INCR carts", "EXEC",
			`EVAL "redis.call('SET', 'job:' .. redis.call('INCR', KEYS[1]), 1)" 1 bull:mail:id`,
			"LPUSH queue:b x", "BRPOP queue:a queue:b 1",
			"MGET page:$ page:x", "MULTI", "INCR {tag$}:a", "INCR {tag$}:b", "EXEC",
		} {
			c.Do(strings.ReplaceAll(line, "$", fmt.Sprint(i)))
		}
		time.Sleep(9 * time.Second)
	}
}

const transactionPrefixes = "bull: cart: carts job: queue: session: user:"

func TestAutomaticSplitColocatesPrefixesFromBeforeARestart(t *testing.T) {
	withGrowingCluster(t, func(t *testing.T, g *faultyCluster, addSpare func()) {
		runTransactions(g.clients[0])
		g.restart()
		addSpare()
		g.await("the split", g.partitioned)
		if got := g.servers[0].Node().Meta().Colocation.Rules.String(); got != transactionPrefixes {
			t.Errorf("the rules are %q", got)
		}
	})
}

func TestAutomaticSplitColocatesStrictKeysThatAreUsedTogether(t *testing.T) {
	withGrowingCluster(t, func(t *testing.T, g *faultyCluster, addSpare func()) {
		c := g.clients[0]
		c.Expect(`CONFIG SET strict-keys "* !page:"`, "OK")
		c.Do("SETRANGE page:large 500000 x")
		for i := range 40 {
			c.Do(fmt.Sprintf("MSET cart:%d x cart:all x", i))
			c.Do(fmt.Sprintf("MSET page:%d x page:all x", i))
			c.Do(fmt.Sprintf("SET lock:%d x", i))
			c.Send(fmt.Sprintf("SET session:%d x", i), "SET page:a x", "SET page:b x", fmt.Sprintf("SET user:%d x", i))
			c.replies(4)
			time.Sleep(9 * time.Second)
		}
		addSpare()
		g.await("the split", g.partitioned)
		if got := g.servers[0].Node().Meta().Colocation.Rules.String(); got != "cart: session: user:" {
			t.Errorf("the rules are %q", got)
		}
	})
}

func TestAutomaticSplitSpreadsACacheDatabase(t *testing.T) {
	withGrowingCluster(t, func(t *testing.T, g *faultyCluster, addSpare func()) {
		c := g.clients[0]
		c.Expect("PREFIX SETDB 1 POLICY allkeys-adaptive", "OK")
		c.Expect("PREFIX SET job: POLICY noeviction", "OK")
		c.Do("SETRANGE large 500000 x")
		for i := range 40 {
			c.Send("SELECT 0", fmt.Sprintf("MSET cart:%d x cart:all x", i), "SELECT 1", fmt.Sprintf("MSET page:%d x page:all x", i))
			c.replies(4)
			c.Send("MULTI", fmt.Sprintf("SET view:%d x", i), "SET view:all x", "EXEC")
			c.replies(4)
			c.Do(fmt.Sprintf("MSET job:%d x job:all x", i))
			time.Sleep(9 * time.Second)
		}

		addSpare()
		g.await("the split", g.partitioned)
		if got := g.servers[0].Node().Meta().Colocation.Rules.String(); got != "cart: job:" {
			t.Errorf("the rules are %q", got)
		}
	})
}

func TestFrequentMultiKeyWritesInACacheDatabasePostponeTheSplit(t *testing.T) {
	withGrowingCluster(t, func(t *testing.T, g *faultyCluster, addSpare func()) {
		c := g.clients[0]
		c.Expect("PREFIX SETDB 1 POLICY allkeys-adaptive", "OK")
		c.Expect("SELECT 1", "OK")
		c.Do("SETRANGE large 500000 x")
		addSpare()
		for i := range 500 {
			c.Do(fmt.Sprintf("MSET page:%d x page:all x", i))
			time.Sleep(50 * time.Millisecond)
		}

		g.await("the postponement", func() bool {
			return g.servers[0].Node().Status(t.Context()).Split.Reason == placement.SplitTransactions
		})
		if p, err := g.servers[0].Node().ProposeColocation(t.Context()); err != nil || len(p.Added) > 0 {
			t.Errorf("the proposal is %+v, %v", p, err)
		}
	})
}

func TestSplitIgnoresAFinishedBulkLoad(t *testing.T) {
	withGrowingCluster(t, func(t *testing.T, g *faultyCluster, addSpare func()) {
		c := g.clients[0]
		c.Do("SETRANGE page:large 500000 x")
		for i := range 300 {
			if c.Do(fmt.Sprintf("MSET item:%d x item:all x", i)); i == 250 {
				addSpare() // the delay ends during the load
			}
			time.Sleep(time.Duration(50+i/250*200) * time.Millisecond)
		}
		g.await("the split", g.partitioned)
		if rules := g.servers[0].Node().Meta().Colocation.Rules; rules != nil {
			t.Errorf("the rules are %q", rules)
		}
	})
}

func TestNewClusterSplitsImmediatelyAndDetectsPrefixesLater(t *testing.T) {
	withGrowingCluster(t, func(t *testing.T, g *faultyCluster, addSpare func()) {
		began := time.Now()
		addSpare()
		if g.await("the split", g.partitioned); time.Since(began) >= 10*time.Second {
			t.Errorf("the split took %v", time.Since(began))
		}
		runTransactions(g.clients[1])
		g.await("a proposal", func() bool {
			p, err := g.servers[0].Node().ProposeColocation(t.Context())
			if err == nil && (strings.Join(p.Added, " ") != transactionPrefixes || len(p.Skipped) > 0) {
				t.Errorf("the proposal is %+v", p)
			}
			return err == nil
		})
	})
}

func TestAutomaticSplitWaitsForARequest(t *testing.T) {
	for want, line := range map[placement.SplitReason]string{
		placement.SplitTransactions: `EVAL "return redis.call('EXISTS', KEYS[1], '2')" 1 1`,
		placement.SplitNoGain:       "COPY job:1 job:2",
		placement.SplitDisabled:     "GET job:1",
	} {
		withGrowingCluster(t, func(t *testing.T, g *faultyCluster, addSpare func()) {
			g.clients[0].Do("SETRANGE job:1 100000 x")
			if want == placement.SplitDisabled {
				g.clients[0].Expect("CONFIG SET auto-split no", "OK")
			}
			if want == placement.SplitNoGain {
				g.clients[0].Do("NODE COLOCATE job:")
			}
			addSpare()
			for range 500 { // the transactions have only just begun
				g.clients[0].Do(line)
				time.Sleep(50 * time.Millisecond)
			}
			g.await(string(want), func() bool { return g.servers[0].Node().Status(t.Context()).Split.Reason == want })
			g.clients[0].Expect("NODE SPLIT", "OK")
		})
	}
}

func TestGrowthSplitsOnlyTheCacheUnlessItRunsTransactions(t *testing.T) {
	for busyDB, want := range []placement.SplitReason{"", placement.SplitTransactions} {
		withGrowingCluster(t, func(t *testing.T, g *faultyCluster, addSpare func()) {
			admin := g.dial(0)
			admin.await("PREFIX SETDB 1 POLICY allkeys-adaptive; NODE SETKIND CACHE 1", "OK; OK")
			admin.await(fmt.Sprintf("SELECT 1; SET page x; SELECT %d", busyDB), "OK; OK; OK")
			addSpare()
			for i := range 500 {
				admin.do(fmt.Sprintf("MSET item:%d x item:all x", i))
				time.Sleep(50 * time.Millisecond)
			}

			g.await("the decisions", func() bool {
				s := g.servers[0].Node().Status(t.Context())
				return s.Split.Reason == placement.SplitFits && s.Cache.Split.Reason == want && s.Cache.Split.Done == (want == "")
			})
			admin.expect("SELECT 1; GET page", "OK; x")
			if rules := g.servers[0].Node().Meta().Colocation.Rules; rules != nil {
				t.Errorf("the rules are %q", rules)
			}
		})
	}
}
