package session_test

import (
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/servertest"
)

// TestOptimisticIncrementsAreNotLost is what WATCH is for: read, compute, write,
// and again if somebody was faster.
func TestOptimisticIncrementsAreNotLost(t *testing.T) {
	srv := startWide(t)
	const clients, each = 6, 60
	var wg sync.WaitGroup
	for range clients {
		c := dial(t, srv)
		wg.Go(func() {
			for done := 0; done < each; {
				c.Do("WATCH n")
				n := 0
				fmt.Sscan(string(c.Do("GET n").Str), &n)
				c.Send("MULTI", fmt.Sprintf("SET n %d", n+1), "EXEC")
				c.Reply()
				c.Reply()
				if r := c.Reply(); len(r.Elems) == 1 {
					done++
				}
			}
		})
	}
	wg.Wait()
	dial(t, srv).Expect("GET n", fmt.Sprint(clients*each))
	if n := srv.Engine.Guards(); n != 0 {
		t.Errorf("%d guards are left", n)
	}
}

func TestATransactionIsSeenWholeOrNotAtAll(t *testing.T) {
	srv := startWide(t)
	writer, reader := dial(t, srv), dial(t, srv)
	stop := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
			}
			writer.Send("MULTI", fmt.Sprint("SET a ", i), fmt.Sprint("SET b ", i), fmt.Sprint("HSET c f ", i), "EXEC")
			for range 5 {
				writer.Reply()
			}
		}
	})
	for range 500 {
		reader.Send("MULTI", "GET a", "HGET c f", "GET b", "EXEC")
		for range 4 {
			reader.Reply()
		}
		r := reader.Reply()
		if a, c, b := string(r.Elems[0].Str), string(r.Elems[1].Str), string(r.Elems[2].Str); a != b || b != c {
			t.Fatalf("a=%s b=%s c=%s", a, b, c)
		}
	}
	close(stop)
	wg.Wait()
}

func TestATransactionOfConnectionsThatBreakLeavesNoGuard(t *testing.T) {
	srv := start(t)
	for range 20 {
		c := dial(t, srv)
		c.Do("WATCH a b c")
		c.Send("MULTI", "GET a")
		c.Reply()
		c.Conn.Close()
	}
	servertest.Eventually(t, "all guards are given back", func() bool { return srv.Engine.Guards() == 0 })
}

func TestATransactionNeedsRoomForAllThatItWrites(t *testing.T) {
	if suite.RunsAlone(t) { // the heap of other tests counts here
		return
	}
	srv := start(t, "--maxmemory", "8mb", "--maxmemory-policy", "noeviction")
	c := dial(t, srv)
	c.Send("MULTI", "SET a 1", "GET a")
	for range 3 {
		c.Reply()
	}
	filler := dial(t, srv)
	for i := 0; ; i++ {
		if r := filler.Do(fmt.Sprintf("SET k%d %s", i, strings.Repeat("x", 10_000))); r.Kind == protocol.ErrorKind {
			break
		}
	}
	filler.Expect("CONFIG SET maxmemory 4mb", "OK") // the node stays full when buffers and the Go heap shrink
	if got := c.Text("EXEC"); !strings.HasPrefix(got, "EXECABORT Transaction discarded because of: OOM") {
		t.Errorf("EXEC: %q", got)
	}
	c.Expect("EXEC", "ERR EXEC without MULTI", "GET a", "(nil)")
	c.Send("MULTI", "GET a", "SET a 1", "EXEC")
	c.Reply()
	c.Reply()
	if r := c.Reply(); !strings.HasPrefix(string(r.Str), "OOM") {
		t.Errorf("queueing a write: %s", protocol.Format(r))
	}
	if r := c.Reply(); !strings.HasPrefix(string(r.Str), "EXECABORT") {
		t.Errorf("EXEC: %s", protocol.Format(r))
	}
}

func TestMonitorsSeeWhatATransactionRuns(t *testing.T) {
	srv := start(t)
	m, c := dial(t, srv), dial(t, srv)
	m.Expect("MONITOR", "OK")
	c.Send("MULTI", "SET a 1", "EXEC")
	for range 3 {
		c.Reply()
	}
	for _, want := range []string{`"MULTI"`, `"SET" "a" "1"`, `"EXEC"`} {
		if got := string(m.Reply().Str); !strings.HasSuffix(got, want) {
			t.Errorf("%q, want %s", got, want)
		}
	}
}

// A client that watches very many keys takes time in proportion, and no more memory than
// a client may.
func TestWatchOfManyKeysIsBounded(t *testing.T) {
	srv := start(t, "--client-query-buffer-limit", "4mb")
	c := dial(t, srv)
	keys := make([]string, 20000)
	for i := range keys {
		keys[i] = "k" + strconv.Itoa(i)
	}
	watch := "WATCH " + strings.Join(keys, " ")
	c.Expect(watch, "OK", watch, "OK") // the second adds nothing
	if held := srv.Sessions().All()[0].Batch().Transaction().Bytes(); held < 20000*16 || held > 8<<20 {
		t.Errorf("20,000 guards are charged with %d bytes", held)
	}
	dial(t, srv).Expect("SET k777 v", "OK")
	c.Expect("MULTI", "OK", "EXEC", "(nil)")
	for i := range keys {
		keys[i] += strings.Repeat("x", 200)
	}
	c.Send("WATCH " + strings.Join(keys, " "))
	if !c.Gone() {
		t.Error("a client with guards above client-query-buffer-limit stays")
	}
}

func TestOversizedTransactionIsLoggedOnce(t *testing.T) {
	for _, x := range []struct {
		first, command, reply string
		keyBytes              int
	}{
		{"MULTI", "GET ", "QUEUED", 1<<20 - 1000},
		{"UNWATCH", "WATCH ", "OK", 1<<19 - 500}, // a watched key counts twice
	} {
		var log logBuffer
		srv := buildWith(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), AnyPort: true}, "--client-query-buffer-limit", "1mb")
		if err := srv.Listen(); err != nil {
			t.Fatal(err)
		}
		c := dial(t, srv)
		c.Expect(x.first, "OK", x.command+strings.Repeat("a", x.keyBytes), x.reply)
		c.Send(x.command+strings.Repeat("b", 1000), x.command+"c", x.command+"d")
		if !c.Gone() {
			t.Fatalf("%s: the client is still connected", x.command)
		}
		const want = `level=WARN msg="closing a client that reached the query buffer limit. Use smaller transactions`
		if got := log.take(); strings.Count(got, want) != 1 || !strings.Contains(got, "limit=1048576") {
			t.Errorf("%s: want one warning with the limit, got:\n%s", x.command, got)
		}
	}
}

func TestTransactionOverQueryBufferLimitDoesNotRun(t *testing.T) {
	srv := buildWith(t, Options{Logger: slog.New(slog.DiscardHandler), AnyPort: true}, "--client-query-buffer-limit", "1mb")
	if err := srv.Listen(); err != nil {
		t.Fatal(err)
	}
	c := dial(t, srv)
	c.Expect("MULTI", "OK", "SET a "+strings.Repeat("a", 1<<20-1000), "QUEUED")
	c.Send("SET b "+strings.Repeat("b", 1000), "EXEC", "SET c c")
	if !c.Gone() {
		t.Fatal("the client is still connected")
	}
	c = dial(t, srv)
	c.Send("EXISTS a b c", "INFO stats")
	if n := c.Reply().Int; n != 0 {
		t.Errorf("%d keys were written after the limit was exceeded", n)
	}
	if !strings.Contains(string(c.Reply().Str), "client_query_buffer_limit_disconnections:1\r") {
		t.Error("INFO does not count the disconnection")
	}
}
