package server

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
)

func TestConfigSetTakesEffect(t *testing.T) {
	srv := start(t)
	c := dial(t, srv)
	c.expect(
		"CONFIG SET maxmemory 64mb maxmemory-policy allkeys-lfu", "OK",
		"CONFIG SET foo bar", "ERR Unknown option or number of arguments for CONFIG SET - 'foo'",
		"CONFIG SET maxmemory abc", "ERR CONFIG SET failed (possibly related to argument 'maxmemory') - argument must be a memory value",
		"CONFIG SET requirepass new", "OK",
	)
	if srv.ks.MaxMemory() != 64<<20 || srv.ks.Policy() != "allkeys-lfu" {
		t.Errorf("maxmemory %d, policy %s", srv.ks.MaxMemory(), srv.ks.Policy())
	}
	dial(t, srv).expect("PING", "NOAUTH Authentication required.")
	c.expect("CONFIG SET requirepass ''", "OK", "CONFIG SET proto-max-bulk-len 1mb", "OK")
	big := dial(t, srv)
	big.conn.Write([]byte("*2\r\n$4\r\nECHO\r\n$2000000\r\n"))
	if got := string(big.reply().Str); got != "ERR Protocol error: invalid bulk length" {
		t.Errorf("a bulk over proto-max-bulk-len: %q", got)
	}
	c.expect("CONFIG SET maxclients 1", "OK")
	refused := dial(t, srv)
	if got := string(refused.reply().Str); got != "ERR max number of clients reached" {
		t.Errorf("over maxclients: %q", got)
	}
	c.expect("CONFIG SET maxclients 100 slowlog-log-slower-than 0", "OK", "SLOWLOG RESET", "OK", "ECHO hi", "hi")
	if r := c.do("SLOWLOG GET 1"); len(r.Elems) != 1 || string(r.Elems[0].Elems[3].Elems[0].Str) != "ECHO" {
		t.Errorf("SLOWLOG GET: %v", r)
	}
}

func TestSecretsAreNotShown(t *testing.T) {
	srv := start(t, "--slowlog-log-slower-than", "0")
	watcher, c := dial(t, srv), dial(t, srv)
	watcher.expect("MONITOR", "OK")
	c.send("HELLO 2 AUTH default hidden SETNAME me", "AUTH default hidden", "CONFIG SET requirepass hidden", "SLOWLOG GET -1", "ECHO end")
	for range 5 {
		c.reply()
	}
	for seen := ""; !strings.Contains(seen, `"end"`); {
		seen = string(watcher.reply().Str)
		if strings.Contains(seen, "hidden") {
			t.Errorf("MONITOR shows %q", seen)
		}
	}
	for _, e := range srv.stats.Slowlog.Get(-1) {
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
	watcher.expect("MONITOR", "OK")
	c.send("SELECT 5", `SET "k\x00\"" "v\n"`)
	c.reply()
	c.reply()
	watcher.reply()
	if line := string(watcher.reply().Str); !monitorForm.MatchString(line) {
		t.Errorf("MONITOR: %q", line)
	}
	watcher.send("RESET")
	watcher.reply()
	c.expect("SET a b", "OK")
	if srv.monitors.Active() {
		t.Error("RESET left the monitor on")
	}
}

func TestAMonitorThatDoesNotReadIsClosed(t *testing.T) {
	srv := start(t, "--client-output-buffer-limit", "pubsub", "1mb", "0", "0")
	watcher, c := dial(t, srv), dial(t, srv)
	watcher.conn.(*net.TCPConn).SetReadBuffer(4096) // or the system holds it all
	watcher.expect("MONITOR", "OK")
	noise := "ECHO " + strings.Repeat("x", 100_000)
	for i := 0; i < 600 && srv.monitors.Active(); i++ {
		c.do(noise)
	}
	eventually(t, "the monitor is closed", func() bool { return !srv.monitors.Active() })
}

func TestUnboundedCommandsLeaveTheLoopFree(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	srv := start(t, "--enable-debug-command", "yes")
	slow, quick := dial(t, srv), dial(t, srv)
	slow.send("DEBUG SLEEP 2", "ECHO behind")
	began, pings := time.Now(), 0
	for ; pings < 20 && time.Since(began) < 1800*time.Millisecond; pings++ {
		quick.expect("PING", "PONG")
	}
	if pings < 2 { // else each waits for it
		t.Errorf("%d PINGs were answered beside a slow command", pings)
	}
	if got := string(slow.reply().Str); got != "OK" {
		t.Errorf("DEBUG SLEEP: %q", got)
	}
	if got := string(slow.reply().Str); got != "behind" {
		t.Errorf("behind it: %q", got)
	}
}

func TestAClientMayLeaveWhileItsCommandRuns(t *testing.T) {
	srv := start(t, "--enable-debug-command", "yes")
	c := dial(t, srv)
	c.send("DEBUG SLEEP 0.2")
	time.Sleep(20 * time.Millisecond)
	dial(t, srv).expect("CLIENT KILL TYPE normal", "(integer) 1")
	if !c.gone() {
		t.Error("still connected")
	}
	dial(t, srv).expect("PING", "PONG")
}

func TestShutdownReachesTheOwner(t *testing.T) {
	srv := start(t)
	c := dial(t, srv)
	c.expect("SHUTDOWN foo", "ERR syntax error", "SHUTDOWN ABORT", "ERR No shutdown in progress.")
	c.send("SHUTDOWN NOSAVE NOW")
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
	if !c.gone() {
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
	c.expect("SET a b", "OK")
	if line := c.text("CLIENT INFO"); !strings.Contains(line, "flags=U") || !strings.Contains(line, "addr="+path+":0") {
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
	c.expect("SET a b", "OK", "GET a", "b", "KEYS *", "1) \"a\"")

	stranger, err := tls.Dial("tcp", srv.AddrTLS(), &tls.Config{RootCAs: pool, ServerName: "localhost"})
	if err == nil {
		s := newClient(t, stranger)
		stranger.Write([]byte("PING\r\n"))
		if !s.gone() {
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
	before.expect("CONFIG SET tls-cert-file /nowhere/cert.pem tls-key-file /nowhere/key.pem",
		"ERR CONFIG SET failed (possibly related to argument 'tls-cert-file') - cannot load tls-cert-file and tls-key-file: open /nowhere/cert.pem: no such file or directory")
	before.expect("CONFIG GET tls-cert-file", "1) \"tls-cert-file\"\n2) \""+old+"/cert.pem\"")
	shake(&tls.Config{RootCAs: oldPool, Certificates: []tls.Certificate{oldCert}}).expect("PING", "PONG")
	before.expect("CONFIG SET tls-cert-file "+renewed+"/cert.pem tls-key-file "+renewed+"/key.pem tls-ca-cert-file "+renewed+"/cert.pem", "OK")
	shake(&tls.Config{RootCAs: newPool, Certificates: []tls.Certificate{newCert}}).expect("PING", "PONG")
	before.expect("PING", "PONG")
}
