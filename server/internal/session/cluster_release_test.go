package session_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
)

func TestWithdrawingRules(t *testing.T) {
	for partitions, nodes := range map[string]int{"auto": 3, "16": 4} {
		t.Run(partitions, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := &splitCluster{faultyCluster: &faultyCluster{order: []int{0, 1, 2, 3}[:nodes], keys: strings.NewReplacer()}}
				g.virtualNodes = newVirtual(t, nodes, "--partitions", partitions, "--maxmemory", "4gb", "--maxmemory-policy", "volatile-lru", "--colocate", "a:,cache:,job:")
				g.network.Set(sim.Options{MinDelay: linkDelay})
				g.start()
				defer g.close()
				defer g.kill()
				g.await("resting replicas", func() bool { return g.servers[0].Node().Meta().CheckColocation() == nil })
				scansSurviveARemoval(g)
				dropsOnlyOnRequest(g)
				commitsOnlyThePreview(g)
			})
		})
	}
}

func expectRules(g *splitCluster, want string) {
	g.t.Helper()
	if got := g.servers[0].Node().Meta().Colocation.Rules.String(); got != want {
		g.t.Errorf("the rules are %q, want %q", got, want)
	}
}

func scansSurviveARemoval(g *splitCluster) {
	const keys = 40
	p := g.dial(0)
	for i := range keys {
		p.expect(fmt.Sprintf("SET a:%d v", i), "OK")
		p.expect(fmt.Sprintf("SET {a:0}%d v", i), "OK")
	}
	var finish []func()
	for command, want := range map[string]int{
		"SCAN %s": 2 * keys, "CLUSTERSCAN %s": 2 * keys, "CLUSTERSCAN %s MATCH {a:0}*": keys, "CLUSTERSCAN %s SLOT " + p.do("CLUSTER KEYSLOT a:0"): keys + 1,
	} {
		for steps := 1; steps < 4; steps++ {
			cursor, seen := "0", map[string]bool{}
			scan := func(calls int) {
				for more := true; more && calls > 0; calls-- {
					words := strings.Fields(p.do(fmt.Sprintf(command, cursor)))
					for _, key := range words[1:] {
						seen[key] = true
					}
					cursor, more = words[0], words[0] != "0"
				}
			}
			scan(steps)
			finish = append(finish, func() {
				if cursor != "0" {
					scan(100)
				}
				if delete(seen, "-"); len(seen) != want || cursor != "0" {
					g.t.Errorf("%s, interrupted after %d calls, found %d of %d keys and ended at %s", command, steps, len(seen), want, cursor)
				}
			})
		}
	}
	p.do("NODE COLOCATE !a:")
	expectRules(g, "cache: job:")
	for _, f := range finish {
		f()
	}
}

func dropsOnlyOnRequest(g *splitCluster) {
	p, node := g.dial(0), g.servers[0].Node()
	p.expect("FLUSHALL; SET cache:pinned v; SET job:1 v EX 600", "OK; OK; OK")
	for i := range 30 {
		p.expect(fmt.Sprintf("SETRANGE cache:%d 99999 x; EXPIRE cache:%[1]d 600", i), "100000; 1")
	}
	g.configure("cluster-max-write", "1048576")
	change := cluster.ColocationChange{Rules: []string{"!cache:"}}
	_, err := node.ChangeColocation(g.t.Context(), change)
	if text := fmt.Sprint(err); !strings.Contains(text, "--drop-evictable") || !strings.Contains(text, "Raise cluster-max-write to 4mb") {
		g.t.Errorf("the error is %v", err)
	}
	change.Drop = true
	if proposal, err := node.ProposeChange(g.t.Context(), change); err != nil || proposal.Drop == 0 || proposal.Refusal != "" {
		g.t.Errorf("proposal %+v, error %v", proposal, err)
	}
	p.expect("DBSIZE; SETRANGE cache:large 2000000 x", "32; 2000001")
	if _, err = node.ChangeColocation(g.t.Context(), change); !errors.Is(err, cluster.ErrMoveTooLarge) {
		g.t.Errorf("with a large key that cannot be evicted, the error is %v", err)
	}
	p.expect("DEL cache:large; DBSIZE", "1; 32")
	if _, err = node.ChangeColocation(g.t.Context(), change); err != nil {
		g.t.Error(err)
	}
	expectRules(g, "job:")
	p.expect("GET cache:pinned; GET job:1", "v; v")
	if got := p.do("DBSIZE"); got != "6" && got != "7" { // half of the limit holds about five values
		g.t.Errorf("%s keys are left", got)
	}
}

func commitsOnlyThePreview(g *splitCluster) {
	p := g.dial(1)
	p.expect("NODE COLOCATE * IFRULES other:", "ERR")
	expectRules(g, "job:")
	for range 2 { // the retry of a change that has taken effect succeeds
		if got := p.do("NODE COLOCATE * !job: IFRULES job:"); got == "ERR" {
			g.t.Error("the change was refused")
		}
		expectRules(g, "* !job:")
	}
	p.do("NODE COLOCATE !* kept:")
	expectRules(g, "kept:")
	p.expect("GET cache:pinned; GET job:1", "v; v")
}
