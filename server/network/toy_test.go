package network

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
)

func TestMain(m *testing.M) {
	bufpool.Poison()
	goleak.VerifyTestMain(m)
}

// toy is a handler with a few commands:
//
//	PING, ECHO x, FILL n (n bytes), PIN n (n pinned bytes), WAIT (parks until
//	toy.release), KEEP (the same, outliving a hang-up), SELF (wakes itself and
//	parks then), TRACK n (FILL with IfUnsent), KILL, PANIC, QUIT.
type toy struct {
	lim protocol.Limits

	opened, closed, hung atomic.Int64
	served               atomic.Int64 // commands executed
	pins                 atomic.Int64 // pinned values not yet released
	unsent               atomic.Int64 // bytes reported by IfUnsent
	backlogs             atomic.Bool  // are allowed

	mu      sync.Mutex
	waiters []*toySession
	reasons []error
}

type toySession struct {
	conn   *Conn
	parser protocol.Parser
	args   [][]byte
	answer atomic.Pointer[string] // what a parked command waits for
	waits  bool
	keep   bool
}

func (t *toy) Opened(c *Conn) (any, []byte) {
	t.opened.Add(1)
	return &toySession{conn: c}, nil
}

func (t *toy) Closed(c *Conn, err error) {
	t.mu.Lock()
	t.reasons = append(t.reasons, err)
	t.mu.Unlock()
	t.closed.Add(1) // whoever sees it finds the reason
}

func (t *toy) HungUp(c *Conn) bool {
	t.hung.Add(1)
	return c.Session.(*toySession).keep
}

func (t *toy) AllowsBacklog(*Conn) bool { return t.backlogs.Load() }

func (t *toy) Serve(c *Conn, in []byte) (used int) {
	s := c.Session.(*toySession)
	if s.waits {
		a := s.answer.Swap(nil)
		if a == nil {
			c.Park()
			return 0
		}
		s.waits = false
		c.Out().BulkString(*a)
	}
	for c.More() {
		n, args, err := s.parser.Next(in[used:], s.args, &t.lim)
		s.args = args
		if err != nil {
			c.Out().Error(err)
			c.CloseAfterFlush()
			return len(in)
		}
		if n == 0 {
			c.Expect(s.parser.Need())
			return used
		}
		used += n
		if len(args) > 0 {
			t.served.Add(1)
			t.run(s, args)
			clear(args) // they would keep the scratch buffer of a stalled call alive
		}
	}
	return used
}

func (t *toy) run(s *toySession, args [][]byte) {
	out := s.conn.Out()
	switch strings.ToUpper(string(args[0])) {
	case "PING":
		out.Simple("PONG")
	case "ECHO":
		out.Bulk(args[1])
	case "FILL":
		out.Bulk(bytes.Repeat([]byte("x"), atoi(args[1])))
	case "TRACK":
		mark := out.Mark()
		out.Bulk(bytes.Repeat([]byte("t"), atoi(args[1])))
		s.conn.IfUnsent(out, mark, func(reply []byte) { t.unsent.Add(int64(len(reply))) })
	case "KILL":
		s.conn.Kill(nil)
	case "PIN":
		t.pins.Add(1)
		out.BulkPinned(&toyPin{t, bytes.Repeat([]byte("p"), atoi(args[1]))})
	case "KEEP", "WAIT":
		s.keep = args[0][0] == 'K'
		s.waits = true
		s.conn.Park()
		t.mu.Lock()
		t.waiters = append(t.waiters, s)
		t.mu.Unlock()
	case "SELF":
		s.waits = true
		answer := "self"
		s.answer.Store(&answer)
		s.conn.Wake()
		s.conn.Park()
	case "PANIC":
		panic("as asked")
	case "QUIT":
		out.OK()
		s.conn.CloseAfterFlush()
	default:
		out.Error(protocol.ErrSyntax)
	}
}

func atoi(b []byte) int {
	n, _ := protocol.ParseInt(b)
	return int(n)
}

// release answers all that are parked, from the caller's goroutine.
func (t *toy) release(answer string) int {
	t.mu.Lock()
	waiters := t.waiters
	t.waiters = nil
	t.mu.Unlock()
	for _, s := range waiters {
		s.answer.Store(&answer)
		s.conn.Wake()
	}
	return len(waiters)
}

func (t *toy) reason() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.reasons) == 0 {
		return nil
	}
	return t.reasons[len(t.reasons)-1]
}

type toyPin struct {
	t *toy
	b []byte
}

func (p *toyPin) Bytes() []byte { return p.b }
func (p *toyPin) Release()      { p.t.pins.Add(-1) }

// world is a server under test.
type world struct {
	*testing.T
	toy     *toy
	srv     *Server
	addr    string
	tlsAddr string // dial uses TLS while this equals addr
	log     *logBuffer
	held    atomic.Int64 // bytes charged
	most    atomic.Int64 // the most that were ever held
	late    atomic.Int64 // how far the server's clock is ahead, as a time.Duration
}

// logBuffer is a log that tests may read while it is written.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// eachPath runs a test on loops, on loops with TLS, and on goroutines.
func eachPath(t *testing.T, test func(w *world)) { eachPathWith(t, DefaultLimits(), test) }

func eachPathWith(t *testing.T, l Limits, test func(w *world)) {
	for _, path := range []string{"loops", "tls", "goroutines"} {
		t.Run(path, func(t *testing.T) {
			if path == "tls" && testing.Short() {
				t.Skip("bulk encryption is slow under the race detector; tls_test.go covers the hand-over to a loop")
			}
			w := start(t, Options{Goroutines: path == "goroutines", Loops: 2, Limits: l})
			if path == "tls" {
				w.useTLS()
			}
			test(w)
		})
	}
}

func start(t *testing.T, o Options) *world {
	w := &world{T: t, toy: &toy{}, log: &logBuffer{}}
	o.Log = slog.New(slog.NewTextHandler(w.log, nil))
	o.Charge = func(n int64) {
		now := w.held.Add(n)
		for was := w.most.Load(); now > was && !w.most.CompareAndSwap(was, now); was = w.most.Load() {
		}
	}
	if o.Prefetch == nil {
		o.Prefetch = func(int, [][]byte) {} // so that connections are read together
	}
	if o.Now == nil {
		o.Now = func() time.Time { return time.Now().Add(time.Duration(w.late.Load())) }
	}
	srv, err := New(o)
	w.must(err)
	w.srv = srv
	addrs, err := srv.Listen(Endpoint{Handler: w.toy, Bind: []string{"127.0.0.1"}})
	w.must(err)
	w.addr = addrs[0]
	t.Cleanup(w.stop)
	return w
}

func (w *world) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	w.srv.Close(ctx)
	if w.Failed() {
		w.Logf("closed for %v; log: %s", w.toy.reasons, w.log)
	}
	if o, c := w.toy.opened.Load(), w.toy.closed.Load(); o != c {
		w.Errorf("%d connections opened, %d closed", o, c)
	}
	if n := w.held.Load() + w.srv.TLSMemory(); n != 0 {
		w.Errorf("%d bytes are still charged", n)
	}
	if n := w.toy.pins.Load(); n != 0 {
		w.Errorf("%d values are still pinned", n)
	}
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) eventually(what string, ok func() bool) {
	w.Helper()
	for deadline := time.Now().Add(2 * patience); !ok(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			w.Fatalf("never: %s", what)
		}
	}
}

// patience is how long a client waits for an answer. Its whole life may be longer: under
// the race detector on a busy machine some tests take minutes.
const patience = 60 * time.Second

func (c *client) renew() { c.SetDeadline(time.Now().Add(patience)) } //nolint:errcheck // what fails shows in what is read

// client speaks to the server.
type client struct {
	*testing.T
	net.Conn
	r *bufio.Reader
}

func (w *world) dial() *client {
	w.Helper()
	c, err := net.Dial("tcp", w.addr)
	w.must(err)
	if w.addr == w.tlsAddr {
		return w.handshake(c, &tls.Config{})
	}
	return w.wrap(c)
}

func (w *world) wrap(c net.Conn) *client {
	w.Cleanup(func() { c.Close() })
	mine := &client{w.T, c, bufio.NewReader(c)}
	mine.renew()
	return mine
}

func (c *client) send(format string, args ...any) {
	c.Helper()
	c.renew()
	if _, err := fmt.Fprintf(c.Conn, format, args...); err != nil {
		c.Fatal(err)
	}
}

// push is send for goroutines of a test: what fails shows in what is read.
func (c *client) push(format string, args ...any) { fmt.Fprintf(c.Conn, format, args...) }

func (c *client) want(lines ...string) {
	c.Helper()
	c.renew()
	for _, want := range lines {
		got, err := c.r.ReadString('\n')
		if strings.TrimRight(got, "\r\n") != want {
			c.showIfStuck(err)
			c.Fatalf("got %.200q (%v), want %.200q", got, err, want)
		}
	}
}

// wantClosed reads to the end.
func (c *client) wantClosed() (rest string) {
	c.Helper()
	c.renew()
	b, err := io.ReadAll(c.r)
	if c.showIfStuck(err) {
		c.Fatal("the connection was not closed")
	}
	return string(b)
}

// showIfStuck tells whether the server let the client wait too long, and logs what
// everybody does then.
func (c *client) showIfStuck(err error) bool {
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	stacks := make([]byte, 1<<20)
	c.Logf("nothing came for %v:\n%s", patience, stacks[:runtime.Stack(stacks, true)])
	return true
}

func (c *client) ping() {
	c.Helper()
	c.send("PING\r\n")
	c.want("+PONG")
}

// halfClose closes the sending side of the socket.
func (c *client) halfClose() error {
	sock := c.Conn
	if encrypted, ok := sock.(*tls.Conn); ok {
		sock = encrypted.NetConn()
	}
	return sock.(*net.TCPConn).CloseWrite()
}
