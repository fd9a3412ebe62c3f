package cli

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/port"
)

func (p *process) signal(sig syscall.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(sig); err != nil {
		p.t.Fatal(err)
	}
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("never: %s", what)
		}
	}
}

func TestSIGHUPHasTheServerReadItsFilesAgain(t *testing.T) {
	dir := t.TempDir()
	file, users := filepath.Join(dir, "c.conf"), filepath.Join(dir, "users.acl")
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(file, "timeout 100\n")
	write(users, "user default on nopass ~* &* +@all\n")
	p := startWith(t, []string{"CACHED_HTTP_PORT=0", "CACHED_ACLFILE=" + users}, "--include", file)
	p.say("PING")
	p.signal(syscall.SIGHUP) // there is nothing new
	if got := p.say("PING"); got != "+PONG" {
		t.Fatalf("after SIGHUP: %q", got)
	}
	write(users, "user default on nopass ~* &* +@all\nuser ann on >secret ~* +@all\n")
	p.signal(syscall.SIGHUP)
	eventually(t, "the new user is known", func() bool { return p.say("AUTH ann secret") == "+OK" })
	p.signal(syscall.SIGTERM)
	p.signal(syscall.SIGHUP) // the terminal closes while it ends
	if exit := p.ended(); exit != 0 {
		t.Errorf("exit %d\n%s", exit, p.out)
	}
}

// boss is the socket of a service manager.
type boss struct {
	t    *testing.T
	conn *net.UnixConn
	told strings.Builder
}

func newBoss(t *testing.T) (b *boss, env []string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return &boss{t: t, conn: conn}, []string{"NOTIFY_SOCKET=" + path, "WATCHDOG_USEC=300000"}
}

// hear waits for a line.
func (b *boss) hear(line string) {
	b.t.Helper()
	buf := make([]byte, 4096)
	b.told.Reset()
	for !strings.Contains("\n"+b.told.String(), "\n"+line) {
		b.conn.SetReadDeadline(time.Now().Add(30 * time.Second))
		n, err := b.conn.Read(buf)
		if err != nil {
			b.t.Fatalf("%s was never told, but:\n%s", line, b.told.String())
		}
		b.told.WriteString(string(buf[:n]) + "\n")
	}
}

func TestSystemdIsToldHowTheServerIs(t *testing.T) {
	for _, how := range []string{"systemd", "auto"} {
		b, env := newBoss(t)
		p := startWith(t, env, "--http-port", "0", "--supervised", how, "--daemonize", "no")
		b.hear("READY=1")
		if got := p.say("PING"); got != "+PONG" {
			t.Errorf("ready, and PING gets %q", got)
		}
		b.hear("WATCHDOG=1")
		p.signal(syscall.SIGHUP)
		b.hear("RELOADING=1")
		b.hear("READY=1")
		p.signal(syscall.SIGTERM)
		b.hear("STOPPING=1\nSTATUS=Shutting down\nEXTEND_TIMEOUT_USEC=90000000") // drain-timeout and a minute
		if exit := p.ended(); exit != 0 {
			t.Errorf("exit %d\n%s", exit, p.out)
		}
	}
}

// startWith is startProcess with further variables in the environment.
func startWith(t *testing.T, env []string, args ...string) *process {
	t.Helper()
	free, err := port.Free()
	if err != nil {
		t.Fatal(err)
	}
	p := &process{t: t, out: new(bytes.Buffer), port: strconv.Itoa(free)}
	p.cmd = exec.Command(os.Args[0], append([]string{"--port", p.port, "--bind", "127.0.0.1", "--maxmemory", "64mb"}, args...)...)
	p.cmd.Dir = t.TempDir()
	p.cmd.Env = append(append(os.Environ(), "TEST_AS_MAIN=1"), env...)
	p.cmd.Stdout, p.cmd.Stderr = p.out, p.out
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.cmd.Process.Kill(); p.cmd.Wait() })
	return p
}

// TestMoreClientsThanFilesAreToldSo: each gets an answer, and the node can still write its
// snapshot.
func TestMoreClientsThanFilesAreToldSo(t *testing.T) {
	sh, err := exec.LookPath("sh")
	if err != nil {
		t.Skip(err)
	}
	free, err := port.Free()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	p := &process{t: t, out: new(bytes.Buffer), port: strconv.Itoa(free)}
	p.cmd = exec.Command(sh, "-c", `ulimit -n 128; exec "$0" "$@"`, os.Args[0],
		"--port", p.port, "--http-port", "0", "--maxmemory", "64mb", "--dir", dir, "--save", "3600 1")
	p.cmd.Env = append(os.Environ(), "TEST_AS_MAIN=1")
	p.cmd.Stdout, p.cmd.Stderr = p.out, p.out
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.cmd.Process.Kill(); p.cmd.Wait() })
	p.say("SET k v")
	served, refused := 0, 0
	first := p.connect()
	for range 140 {
		c := p.connect()
		io.WriteString(c, "PING\r\n")
		switch b := make([]byte, 64); {
		case read(t, c, b) == "+PONG":
			served++
		default:
			refused++
		}
	}
	if served < 60 || refused < 30 {
		t.Errorf("%d clients are served and %d refused, of 140", served, refused)
	}
	fmt.Fprint(first, "SAVE\r\n")
	if got := read(t, first, make([]byte, 64)); got != "+OK" {
		t.Errorf("SAVE: %q\n%s", got, p.out)
	}
	fmt.Fprint(first, "CONFIG SET maxclients 1000\r\n")
	if got := read(t, first, make([]byte, 256)); !strings.Contains(got, "the open file limit allows") {
		t.Errorf("CONFIG SET maxclients: %q", got)
	}
}

func (p *process) connect() net.Conn {
	p.t.Helper()
	c, err := net.Dial("tcp", "127.0.0.1:"+p.port)
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(30 * time.Second))
	return c
}

// read returns the first line that comes.
func read(t *testing.T, c net.Conn, b []byte) string {
	t.Helper()
	n, err := c.Read(b)
	if err != nil {
		t.Fatalf("no answer: %v", err)
	}
	line, _, _ := strings.Cut(string(b[:n]), "\r")
	return line
}
