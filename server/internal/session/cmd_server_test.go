package session_test

import (
	"context"
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/internal/servertest"
)

func TestConfigSetTakesEffect(t *testing.T) {
	srv := start(t)
	c := dial(t, srv)
	c.Expect(
		"CONFIG SET maxmemory 64mb maxmemory-policy allkeys-lfu", "OK",
		"CONFIG SET foo bar", "ERR Unknown option or number of arguments for CONFIG SET - 'foo'",
		"CONFIG SET maxmemory abc", "ERR CONFIG SET failed (possibly related to argument 'maxmemory') - argument must be a memory value",
		"CONFIG SET requirepass new", "OK",
	)
	if srv.Keyspace.MaxMemory() != 64<<20 || srv.Keyspace.Policy() != "allkeys-lfu" {
		t.Errorf("maxmemory %d, policy %s", srv.Keyspace.MaxMemory(), srv.Keyspace.Policy())
	}
	dial(t, srv).Expect("PING", "NOAUTH Authentication required.")
	c.Expect("CONFIG SET requirepass ''", "OK", "CONFIG SET proto-max-bulk-len 1mb", "OK")
	big := dial(t, srv)
	big.Conn.Write([]byte("*2\r\n$4\r\nECHO\r\n$2000000\r\n"))
	if got := string(big.Reply().Str); got != "ERR Protocol error: invalid bulk length" {
		t.Errorf("a bulk over proto-max-bulk-len: %q", got)
	}
	c.Expect("CONFIG SET maxclients 1", "OK")
	refused := dial(t, srv)
	if got := string(refused.Reply().Str); got != "ERR max number of clients reached" {
		t.Errorf("over maxclients: %q", got)
	}
	c.Expect("CONFIG SET maxclients 100 slowlog-log-slower-than 0", "OK", "SLOWLOG RESET", "OK", "ECHO hi", "hi")
	if r := c.Do("SLOWLOG GET 1"); len(r.Elems) != 1 || string(r.Elems[0].Elems[3].Elems[0].Str) != "ECHO" {
		t.Errorf("SLOWLOG GET: %v", r)
	}
}

func TestSecretsAreNotShown(t *testing.T) {
	srv := start(t, "--slowlog-log-slower-than", "0")
	watcher, c := dial(t, srv), dial(t, srv)
	watcher.Expect("MONITOR", "OK")
	c.Send("HELLO 2 AUTH default hidden SETNAME me", "AUTH default hidden", "CONFIG SET requirepass hidden", "SLOWLOG GET -1", "ECHO end")
	for range 5 {
		c.Reply()
	}
	for seen := ""; !strings.Contains(seen, `"end"`); {
		seen = string(watcher.Reply().Str)
		if strings.Contains(seen, "hidden") {
			t.Errorf("MONITOR shows %q", seen)
		}
	}
	for _, e := range srv.Counters.Slowlog.Get(-1) {
		if strings.Contains(strings.Join(e.Args, " "), "hidden") {
			t.Errorf("the slow log shows %q", e.Args)
		}
	}
}

// monitorForm is Redis's line.
var monitorForm = regexp.MustCompile(`^\d+\.\d{6} \[5 127\.0\.0\.1:\d+\] "SET" "k\\x00\\"" "v\\n"$`)

func TestMonitorShowsCommandsAsRedisDoes(t *testing.T) {
	srv := start(t)
	watcher, c := dial(t, srv), dial(t, srv)
	watcher.Expect("MONITOR", "OK")
	c.Send("SELECT 5", `SET "k\x00\"" "v\n"`)
	c.Reply()
	c.Reply()
	watcher.Reply()
	if line := string(watcher.Reply().Str); !monitorForm.MatchString(line) {
		t.Errorf("MONITOR: %q", line)
	}
	watcher.Send("RESET")
	watcher.Reply()
	c.Expect("SET a b", "OK")
	if srv.Monitors.Active() {
		t.Error("RESET left the monitor on")
	}
}

func TestAMonitorThatDoesNotReadIsClosed(t *testing.T) {
	srv := start(t, "--client-output-buffer-limit", "pubsub", "1mb", "0", "0")
	watcher, c := dial(t, srv), dial(t, srv)
	watcher.Conn.(*net.TCPConn).SetReadBuffer(4096) // or the system holds it all
	watcher.Expect("MONITOR", "OK")
	noise := "ECHO " + strings.Repeat("x", 100_000)
	for i := 0; i < 600 && srv.Monitors.Active(); i++ {
		c.Do(noise)
	}
	servertest.Eventually(t, "the monitor is closed", func() bool { return !srv.Monitors.Active() })
}

func TestUnboundedCommandsLeaveTheLoopFree(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	srv := start(t, "--enable-debug-command", "yes")
	slow, quick := dial(t, srv), dial(t, srv)
	slow.Send("DEBUG SLEEP 2", "ECHO behind")
	began, pings := time.Now(), 0
	for ; pings < 20 && time.Since(began) < 1800*time.Millisecond; pings++ {
		quick.Expect("PING", "PONG")
	}
	if pings < 2 { // else each waits for it
		t.Errorf("%d PINGs were answered beside a slow command", pings)
	}
	if got := string(slow.Reply().Str); got != "OK" {
		t.Errorf("DEBUG SLEEP: %q", got)
	}
	if got := string(slow.Reply().Str); got != "behind" {
		t.Errorf("behind it: %q", got)
	}
}

func TestAClientMayLeaveWhileItsCommandRuns(t *testing.T) {
	srv := start(t, "--enable-debug-command", "yes")
	c := dial(t, srv)
	c.Send("DEBUG SLEEP 0.2")
	time.Sleep(20 * time.Millisecond)
	dial(t, srv).Expect("CLIENT KILL TYPE normal", "(integer) 1")
	if !c.Gone() {
		t.Error("still connected")
	}
	dial(t, srv).Expect("PING", "PONG")
}

func TestShutdownReachesTheOwner(t *testing.T) {
	srv := start(t)
	c := dial(t, srv)
	c.Expect("SHUTDOWN foo", "ERR syntax error", "SHUTDOWN ABORT", "ERR No shutdown in progress.")
	c.Send("SHUTDOWN NOSAVE NOW")
	select {
	case <-srv.Done():
	case <-time.After(time.Minute):
		t.Fatal("nobody was told")
	}
	if !srv.Hurried() {
		t.Error("NOW was not passed on")
	}
	if err := srv.Close(context.Background()); err != nil {
		t.Errorf("Close: %v", err)
	}
	if !c.Gone() {
		t.Error("still connected")
	}
}

func TestAUnixSocketServes(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	srv := start(t, "--unixsocket", path, "--unixsocketperm", "700")
	conn, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	c := newClient(t, conn)
	c.Expect("SET a b", "OK")
	if line := c.Text("CLIENT INFO"); !strings.Contains(line, "flags=U") || !strings.Contains(line, "addr="+path+":0") {
		t.Errorf("CLIENT INFO: %q", line)
	}
	if st, err := os.Stat(path); err != nil || st.Mode().Perm() != 0o700 {
		t.Errorf("the socket's mode: %v %v", st.Mode(), err)
	}
	_ = srv
}

func TestTLSServes(t *testing.T) {
	dir := t.TempDir()
	pool, cert := peer.Authority(t, dir)
	srv := start(t, "--tls-port", "1", "--tls-cert-file", dir+"/cert.pem", "--tls-key-file", dir+"/key.pem", "--tls-ca-cert-file", dir+"/cert.pem")
	conn, err := tls.Dial("tcp", srv.AddrTLS(), &tls.Config{RootCAs: pool, ServerName: "localhost", Certificates: []tls.Certificate{cert}})
	if err != nil {
		t.Fatal(err)
	}
	c := newClient(t, conn)
	c.Expect("SET a b", "OK", "GET a", "b", "KEYS *", "1) \"a\"")

	stranger, err := tls.Dial("tcp", srv.AddrTLS(), &tls.Config{RootCAs: pool, ServerName: "localhost"})
	if err == nil {
		s := newClient(t, stranger)
		stranger.Write([]byte("PING\r\n"))
		if !s.Gone() {
			t.Error("a client without certificate was served")
		}
	}
}

// TestCertificatesChangeLive has CONFIG SET bring others, and one that cannot be read.
func TestCertificatesChangeLive(t *testing.T) {
	old, renewed := t.TempDir(), t.TempDir()
	oldPool, oldCert := peer.Authority(t, old)
	newPool, newCert := peer.Authority(t, renewed)
	srv := start(t, "--tls-port", "1", "--tls-cert-file", old+"/cert.pem", "--tls-key-file", old+"/key.pem", "--tls-ca-cert-file", old+"/cert.pem")
	shake := func(conf *tls.Config) *client {
		t.Helper()
		conf.ServerName = "localhost"
		conn, err := tls.Dial("tcp", srv.AddrTLS(), conf)
		if err != nil {
			t.Fatal(err)
		}
		return newClient(t, conn)
	}
	before := shake(&tls.Config{RootCAs: oldPool, Certificates: []tls.Certificate{oldCert}})
	before.Expect("CONFIG SET tls-cert-file /nowhere/cert.pem tls-key-file /nowhere/key.pem",
		"ERR CONFIG SET failed (possibly related to argument 'tls-cert-file') - cannot load tls-cert-file and tls-key-file: open /nowhere/cert.pem: no such file or directory")
	before.Expect("CONFIG GET tls-cert-file", "1) \"tls-cert-file\"\n2) \""+old+"/cert.pem\"")
	shake(&tls.Config{RootCAs: oldPool, Certificates: []tls.Certificate{oldCert}}).Expect("PING", "PONG")
	before.Expect("CONFIG SET tls-cert-file "+renewed+"/cert.pem tls-key-file "+renewed+"/key.pem tls-ca-cert-file "+renewed+"/cert.pem", "OK")
	shake(&tls.Config{RootCAs: newPool, Certificates: []tls.Certificate{newCert}}).Expect("PING", "PONG")
	before.Expect("PING", "PONG")
}
