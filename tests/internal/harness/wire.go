package harness

import (
	"fmt"
	"io"
	"net"
	"runtime/pprof"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// Wire is a RESP connection that returns replies formatted as redis-cli prints them.
type Wire struct {
	Conn net.Conn
	In   *protocol.Decoder
}

// DialWire connects to addr. The connection is closed when the test ends.
func DialWire(t testing.TB, addr string) *Wire {
	t.Helper()
	conn, err := testcluster.Dial(addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(8 * time.Minute)) // before go test ends it all
	return &Wire{conn, protocol.NewDecoder(conn)}
}

// Send sends a command without reading its reply.
func (w *Wire) Send(words ...string) {
	fmt.Fprintf(w.Conn, "*%d\r\n", len(words))
	for _, word := range words {
		fmt.Fprintf(w.Conn, "$%d\r\n%s\r\n", len(word), word)
	}
}

// Reply reads the next reply.
func (w *Wire) Reply(t testing.TB) string {
	t.Helper()
	r, err := w.In.Read()
	if err != nil {
		t.Fatal(err)
	}
	return protocol.Format(r)
}

// BlockedReply reads the reply to a blocking command that should have been served. After 30 s it fails the test
// with the stacks of all goroutines, which include those of in-process servers.
func (w *Wire) BlockedReply(t testing.TB, command string) string {
	t.Helper()
	timeout := time.AfterFunc(30*time.Second, func() { w.Conn.SetReadDeadline(time.Now()) })
	defer timeout.Stop()
	r, err := w.In.Read()
	if err != nil {
		var stacks strings.Builder
		_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1) // a Builder cannot fail
		t.Fatalf("%s was not served: %v\n%s", command, err, &stacks)
	}
	return protocol.Format(r)
}

// Do sends a command whose arguments are separated by spaces, and returns the reply.
func (w *Wire) Do(t testing.TB, line string) string {
	t.Helper()
	w.Send(strings.Fields(line)...)
	return w.Reply(t)
}

// DoArgs is like Do for arguments that may contain spaces.
func (w *Wire) DoArgs(t testing.TB, words ...string) string {
	t.Helper()
	w.Send(words...)
	return w.Reply(t)
}

// Call sends a command and returns the reply unformatted.
func (w *Wire) Call(t *testing.T, words ...string) protocol.Reply {
	t.Helper()
	w.Send(words...)
	r, err := w.In.Read()
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// Pipeline sends calls in one write and returns their replies.
func (w *Wire) Pipeline(t testing.TB, calls [][]string) (replies []protocol.Reply) {
	t.Helper()
	var out protocol.Writer
	for _, call := range calls {
		out.Command(call...)
	}
	if _, err := w.Conn.Write(out.Drain()); err != nil {
		t.Fatal(err)
	}
	for range calls {
		r, err := w.In.Read()
		if err != nil {
			t.Fatal(err)
		}
		replies = append(replies, r)
	}
	return replies
}

// Run runs commands that are separated by semicolons. An error reply fails the test.
func (w *Wire) Run(t *testing.T, lines string) {
	t.Helper()
	for line := range strings.SplitSeq(lines, ";") {
		if got := w.Do(t, line); strings.Contains(got, "(error)") {
			t.Fatalf("%s: %s", line, got)
		}
	}
}

// Each sends the command in format for each number from 0 to n-1, in pipelines.
func (w *Wire) Each(t testing.TB, n int, format string) {
	t.Helper()
	for from := 0; from < n; from += 1000 {
		var lines strings.Builder
		for i := from; i < min(from+1000, n); i++ {
			fmt.Fprintf(&lines, format+"\r\n", i)
		}
		if _, err := io.WriteString(w.Conn, lines.String()); err != nil {
			t.Fatal(err)
		}
		for range min(1000, n-from) {
			if got := w.Reply(t); strings.HasPrefix(got, "(error)") {
				t.Fatal(got)
			}
		}
	}
}

// ExpectReplies reads the replies to earlier commands and compares them with want.
func (w *Wire) ExpectReplies(t *testing.T, want ...string) {
	t.Helper()
	for _, text := range want {
		if got := w.Reply(t); got != text {
			t.Errorf("got %q, want %q", got, text)
		}
	}
}

// AwaitReply repeats a command until its reply is want, for at most a minute.
func (w *Wire) AwaitReply(t testing.TB, line, want string) {
	t.Helper()
	got := ""
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if got = w.Do(t, line); got == want {
			return
		}
	}
	t.Fatalf("%s: %s, want %s", line, got, want)
}

// Expect runs pairs of a command and its expected reply. A reply that ends in "..." matches a prefix.
func Expect(t *testing.T, w *Wire, pairs ...string) {
	t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		got, want := strings.TrimSpace(w.Do(t, pairs[i])), pairs[i+1]
		if open, cut := strings.CutSuffix(want, "..."); got != want && !(cut && strings.HasPrefix(got, open)) {
			t.Errorf("%s: %q, want %q", pairs[i], got, want)
		}
	}
}

// WithPreciseErrors makes the connection get CLUSTERDOWN and UNKNOWNOUTCOME untranslated, as the Go SDK does.
func (w *Wire) WithPreciseErrors(t *testing.T) *Wire {
	t.Helper()
	Expect(t, w, "CLIENT SETINFO LIB-NAME cached-go", "OK")
	return w
}
