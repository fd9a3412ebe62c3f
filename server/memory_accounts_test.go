package server

import (
	"crypto/tls"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/reserve"
)

// memoryAccount returns the balance of a class from INFO.
func (c *client) memoryAccount(class reserve.Class) int64 {
	c.T.Helper()
	n, err := strconv.ParseInt(c.Info("mem_account_"+class.String()), 10, 64)
	if err != nil {
		c.T.Fatal(err)
	}
	return n
}

func TestInfoReportsTLSMemory(t *testing.T) {
	const conns, heap = 50, 32 << 20
	dir := t.TempDir()
	pool, _ := peer.Authority(t, dir)
	srv := startIsolated(t, "--tls-port", "1", "--tls-cert-file", dir+"/cert.pem", "--tls-key-file", dir+"/key.pem", "--tls-auth-clients", "no")
	srv.ks.Charge(reserve.Heap, heap) // replaces the measurement, which would include the clients
	defer srv.ks.Charge(reserve.Heap, -heap)
	admin, clients := dial(t, srv), map[*tls.Conn]*client{}
	for range conns {
		conn, err := tls.Dial("tcp", srv.AddrTLS(), &tls.Config{RootCAs: pool, ServerName: "localhost", DynamicRecordSizingDisabled: true})
		if err != nil {
			t.Fatal(err)
		}
		clients[conn] = newClient(t, conn)
		clients[conn].Expect("PING", "PONG")
	}
	if got := admin.memoryAccount(reserve.TLS); got < conns*4<<10 || got > conns*10<<10 {
		t.Errorf("%d bytes for %d idle connections", got, conns)
	}
	for _, c := range clients {
		c.Expect("SET k "+strings.Repeat("x", 20000), "OK")
	}
	if got := admin.memoryAccount(reserve.TLS); runtime.GOOS == "linux" && got > conns*10<<10 {
		t.Errorf("%d bytes for %d connections with large requests", got, conns)
	}
	if m := srv.usage().Store; m.Accounts.Total() != m.External {
		t.Errorf("the accounts %v do not add up to %d", m.Accounts, m.External)
	}
	for conn := range clients {
		conn.Close()
	}
	servertest.Eventually(t, "the account is empty", func() bool { return admin.memoryAccount(reserve.TLS) == 0 })
}

func TestIdleClientsHoldOnlyFixedMemory(t *testing.T) {
	dir := t.TempDir()
	pool, _ := peer.Authority(t, dir)
	srv := startIsolated(t, "--tls-port", "1", "--tls-cert-file", dir+"/cert.pem", "--tls-key-file", dir+"/key.pem", "--tls-auth-clients", "no")
	commands := []string{"PING", "SUBSCRIBE news", "BRPOP high low 0"}
	for _, command := range commands {
		conn, err := tls.Dial("tcp", srv.AddrTLS(), &tls.Config{RootCAs: pool, ServerName: "localhost"})
		if err != nil {
			t.Fatal(err)
		}
		c := newClient(t, conn)
		c.Expect("PING", "PONG")
		c.Send(command)
	}

	node := guardedNode{srv: srv}
	servertest.Eventually(t, "the worker and the subscriber hold only their tables", func() bool {
		clients, _ := node.Clients()
		var withTables int
		var buffers int64
		for _, c := range clients {
			buffers += c.Bytes - c.Tables
			if c.Tables > 0 {
				withTables++
			}
		}
		return withTables == 2 && buffers <= 1<<10
	})
	if each := node.FixedBytes() / int64(len(commands)); each < 5<<10 {
		t.Errorf("a TLS connection counts %d bytes", each)
	}
}

func TestInfoSeparatesResyncsFromSnapshots(t *testing.T) {
	srv := startIsolated(t)
	c := dial(t, srv)
	c.Expect("SET k "+strings.Repeat("x", 1000), "OK")
	sn, err := srv.ks.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer sn.Close()
	c.Expect("SET k new", "OK")
	copies := max(sn.Copies(), 1000)
	expect := func(snapshots, resyncs int64) {
		t.Helper()
		if s, r := c.memoryAccount(reserve.Snapshots), c.memoryAccount(reserve.Resyncs); s != snapshots || r != resyncs {
			t.Errorf("snapshots = %d, resyncs = %d; want %d and %d", s, r, snapshots, resyncs)
		}
	}
	expect(copies, 0)
	sn.ForResync()
	expect(0, copies)
	sn.Close()
	expect(0, 0)
}
