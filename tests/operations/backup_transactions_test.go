package operations

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const (
	accounts       = 32
	transferScript = "redis.call('DECR', KEYS[1]) return redis.call('INCR', KEYS[2])"
	balanceScript  = "local sum = 0 for i = 0, ARGV[1] - 1 do sum = sum + redis.call('GET', 'account:' .. i) end return sum"
)

// A full cluster is backed up during transfers between partitions. Each fault occurs after the
// snapshot has been taken and before it is read.
func TestBackupKeepsTransactionsWhole(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(3, "--maxmemory", "32mb", "--maxmemory-policy", "volatile-lru", "--rdbcompression", "no", "--cluster-write-timeout", "30",
		"--leaders-follow-traffic", "no")) // each fault must affect a node that leads partitions
	noError(t, r.AwaitSettled(testcluster.Timeout))
	c := r.Node(0).Client(t)
	for i := range accounts {
		_, err := c.Do("SET", fmt.Sprint("account:", i), "1000")
		noError(t, err)
	}
	for i := range 1000 {
		_, err := c.Do("SET", fmt.Sprint("fill:", i), strings.Repeat("v", 32<<10), "EX", "3600")
		noError(t, err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	clients.Go(func() { transferAndEvict(ctx, c) })

	target := testcluster.Run(t, options(1, "--partitions", "1", "--replicas", "1")).Node(0)
	for _, fault := range []struct {
		name      string
		inject    func() error
		undo      func() error
		mustRetry bool
	}{
		{"leaders move", func() error { return r.Drain(r.Node(1)) }, func() error { return r.Undrain(r.Node(1)) }, false},
		{"a node dies", func() error { r.Node(2).Kill(); return nil }, nil, true},
	} {
		addr := proxyBackup(t, r.Node(0).Addr(), sync.OnceFunc(func() {
			if err := fault.inject(); err != nil {
				t.Error(err)
			}
		}))
		path := filepath.Join(t.TempDir(), "backup")
		exit, out := tool(t, "backup", path, "--addr", addr, "--output", "json")
		if exit != 0 || !strings.Contains(out, `"point_in_time": true`) || fault.mustRetry && !strings.Contains(out, "retrying the backup") {
			t.Fatalf("%s: cached backup: %s", fault.name, out)
		}
		if fault.undo != nil {
			noError(t, fault.undo())
		}
		_, err := target.Do("FLUSHALL")
		noError(t, err)
		if exit, out := tool(t, "restore", path, "--addr", target.Addr(), "--keys-only"); exit != 0 {
			t.Fatalf("%s: cached restore: %s", fault.name, out)
		}
		if sum, err := target.Client(t).Int("EVAL", balanceScript, "0", fmt.Sprint(accounts)); err != nil || sum != accounts*1000 {
			t.Errorf("%s: the restored accounts sum to %d (%v), want %d", fault.name, sum, err, accounts*1000)
		}
	}
}

func transferAndEvict(ctx context.Context, c *peer.Client) {
	for i := 0; ctx.Err() == nil; i++ {
		from, to := fmt.Sprint("account:", i%accounts), fmt.Sprint("account:", i%7)
		c.Do("EVAL", transferScript, "2", from, to)                                //nolint:errcheck // the sum holds for any outcome
		c.Do("SET", fmt.Sprint("new:", i), strings.Repeat("v", 200), "EX", "3600") //nolint:errcheck // may fail during a fault
	}
}

// proxyBackup returns the address of a proxy that calls beforeRead before each BACKUP READ.
func proxyBackup(t *testing.T, addr string, beforeRead func()) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	t.Cleanup(func() { l.Close() })
	forward := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", addr)
		if err != nil {
			return
		}
		defer server.Close()
		go io.Copy(client, server)                                    //nolint:errcheck // ends with the connection
		io.Copy(io.MultiWriter(readHook(beforeRead), server), client) //nolint:errcheck // ends with the connection
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go forward(client)
		}
	}()
	return l.Addr().String()
}

type readHook func()

func (hook readHook) Write(request []byte) (int, error) {
	if bytes.Contains(request, []byte("READ")) {
		hook()
	}
	return len(request), nil
}
