package sdk

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestEveryLayoutGivesTheSameResults(t *testing.T) {
	suite.Long(t)
	t.Run("one node", func(t *testing.T) {
		cl := testcluster.Run(t, testcluster.Options{Nodes: 1, Mode: testcluster.Standalone})
		runCases(t, dial(t, "redis://"+cl.Node(0).Addr()), "new")
	})
	t.Run("three auto nodes", func(t *testing.T) {
		cl := runCluster(t, 3, "--port-mode", "standalone")
		c := dial(t, "redis://"+cl.Node(0).Addr())
		runCases(t, c, "new")
		t.Run("followers serve hits", func(t *testing.T) { followersServeHits(t, cl, c) })
		cache := dial(t, "redis://"+cl.Node(0).Addr()+"/1")
		runCases(t, cache, "new") // the same keys
		t.Run("followers serve hits in database 1", func(t *testing.T) { followersServeHits(t, cl, cache) })
		t.Run("graceful restart", func(t *testing.T) { transactionsSurviveRestart(t, cl, c) })
		t.Run("hung leader", func(t *testing.T) { callsLeaveHungLeader(t, cl) })
		leader, err := cl.Leader("k")
		must(t, err)
		leader.Kill()
		eventually(t, "a write after the crash", func() error { return c.Set(t.Context(), "k", nil, 0) })
		runCases(t, c, "failed-over")
		eventually(t, "a write in database 1 after the crash", func() error { return cache.Set(t.Context(), "k", nil, 0) })
		runCases(t, cache, "failed-over")
	})
	t.Run("six nodes", func(t *testing.T) {
		cl := runCluster(t, 6, "--auto-split", "no", "--leaders-follow-traffic", "no")
		c := dial(t, "redis://"+cl.Node(5).ClusterAddr())
		change := func(args ...string) {
			eventually(t, args[1], func() error { // the change is aborted if a node is slow to pause
				_, err := cl.Node(0).Do(args...)
				return err
			})
			must(t, cl.AwaitSettled(testcluster.Timeout))
		}
		change("NODE", "SPLIT")
		runCases(t, c, "split")
		t.Run("writes go to leaders", func(t *testing.T) { writesGoToLeaders(t, cl, c) })
		cache := dial(t, "redis://"+cl.Node(5).ClusterAddr()+"/1")
		runCases(t, cache, "split")
		t.Run("writes go to leaders in database 1", func(t *testing.T) { writesGoToLeaders(t, cl, cache) })
		change("NODE", "COLOCATE", "colocated:")
		runCases(t, c, "colocated")
	})
	t.Run("cached init behind one address", func(t *testing.T) { runCases(t, dialInitCluster(t), "new") })
}

func runCluster(t *testing.T, nodes int, args ...string) *testcluster.Cluster {
	cl := testcluster.Run(t, testcluster.Options{Nodes: nodes, Args: append(args, "--partitions", "auto", "--maxmemory", "256mb")})
	must(t, cl.AwaitSettled(testcluster.Timeout))
	return cl
}

func dial(t *testing.T, url string, options ...client.Option) *client.Client {
	defaults := []client.Option{client.WithTimeouts(time.Minute, time.Minute), client.WithNearCache(1<<20, time.Hour)}
	c, err := client.Dial(t.Context(), url, append(defaults, options...)...)
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// dialInitCluster connects as the app user. Its dialer acts as a round-robin load balancer, and hides the nodes.
func dialInitCluster(t *testing.T) *client.Client {
	hosts, dir := []string{"127.0.11.1", "127.0.11.2", "127.0.11.3"}, filepath.Join(t.TempDir(), "prod")
	if l, err := net.Listen("tcp", hosts[0]+":0"); err != nil {
		t.Skipf("this system has only one loopback address: %v", err)
	} else {
		l.Close()
	}
	base, err := port.Free()
	must(t, err)
	at := strconv.Itoa(base)
	generate := exec.Command(peer.Binary(t), "init", dir, "--hosts", strings.Join(hosts, ","), "--names", "cache.invalid", "--port", at, "--evict", "all", "--sentinel-port", "0")
	if out, err := suite.EndWithParent(generate).CombinedOutput(); err != nil {
		t.Fatalf("cached init: %v\n%s", err, out)
	}
	for _, host := range hosts {
		p, err := peer.Launch(peer.Spec{Name: host, Bin: peer.Binary(t), Args: []string{"cached.conf"}, Dir: filepath.Join(dir, "nodes", host)}, host+":"+at)
		must(t, err)
		t.Cleanup(func() { p.Kill() })
	}
	ca, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
	must(t, err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca)
	for _, host := range hosts {
		eventually(t, "a healthy cluster", func() error {
			return suite.EndWithParent(exec.Command(peer.Binary(t), "status", "--addr", host+":"+at, "--tls", "--cacert", filepath.Join(dir, "ca.crt"),
				"--user", "operator", "--password-file", filepath.Join(dir, "passwords", "operator"))).Run()
		})
	}
	password, err := os.ReadFile(filepath.Join(dir, "passwords", "app"))
	must(t, err)
	const balancer = "cache.invalid:6379"
	var next atomic.Int32
	return dial(t, "rediss://app:"+strings.TrimSpace(string(password))+"@"+balancer, client.WithTLS(config),
		client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr != balancer {
				return nil, fmt.Errorf("no route to %s", addr)
			}
			return new(net.Dialer).DialContext(ctx, network, hosts[int(next.Add(1))%len(hosts)]+":"+at)
		}))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, what string, check func() error) {
	t.Helper()
	for end := time.Now().Add(testcluster.Timeout); ; time.Sleep(50 * time.Millisecond) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for %s: %v", what, err)
		}
	}
}
