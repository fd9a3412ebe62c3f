package replicate

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
)

func recordOf(db uint32, commands ...string) (record []byte) {
	for _, line := range commands {
		var args [][]byte
		for _, w := range strings.Fields(line) {
			args = append(args, []byte(w))
		}
		e := protocol.AppendEntry(nil, &protocol.Entry{Version: 1, Now: 5, DB: db, Commands: [][][]byte{args}})
		record = append(binary.AppendUvarint(record, uint64(len(e))), e...)
	}
	return record
}

func newTestFeed(keep int64, charged *int64) *Feed {
	return NewFeed(FeedOptions{
		Plain: func(args [][]byte, _ int64) ([][]byte, bool) {
			return args, strings.HasPrefix(string(args[0]), "OURS")
		},
		Charge: func(n int64) { *charged += n },
		Keep:   func() int64 { return keep },
	})
}

// rest is all that a reader has not read.
func rest(t *testing.T, r *Reader) string {
	t.Helper()
	var all []byte
	for {
		b, err := r.Next()
		if err != nil {
			t.Fatal(err)
		}
		if b == nil {
			return string(all)
		}
		all = append(all, b...)
	}
}

func TestAFeedIsPlainCommandsInTheirOrder(t *testing.T) {
	var charged int64
	f := newTestFeed(1<<20, &charged)
	r, at := f.Attach()
	f.Append(recordOf(0, "SET a 1"))
	f.Append(recordOf(3, "SET b 2", "DEL a"))
	f.Tell([]byte("PING"))
	want := "SELECT 0|SET a 1|SELECT 3|MULTI|SET b 2|DEL a|EXEC|PING|"
	var got strings.Builder
	text := rest(t, r)
	d := protocol.NewDecoder(strings.NewReader(text))
	for {
		reply, err := d.Read()
		if err != nil {
			break
		}
		for i, w := range reply.Elems {
			if i > 0 {
				got.WriteByte(' ')
			}
			got.Write(w.Str)
		}
		got.WriteByte('|')
	}
	if got.String() != want {
		t.Errorf("got  %s\nwant %s", got.String(), want)
	}
	if end := f.Position(); end.Offset-at.Offset != int64(len(text)) {
		t.Errorf("%d bytes, and the end is at %d", len(text), end.Offset)
	}
	if again, ok := f.Resume(at); !ok || rest(t, again) != text {
		t.Error("who comes back does not get the same")
	}
	if _, ok := f.Resume(Position{ID: NewID(), Offset: at.Offset}); ok {
		t.Error("another history was gone on with")
	}
	f.Close()
	if charged != 0 {
		t.Errorf("%d bytes are still charged", charged)
	}
}

func TestAFeedKeepsWhatIsAskedForAndWhatIsUnread(t *testing.T) {
	var charged int64
	f := newTestFeed(100_000, &charged)
	slow, at := f.Attach()
	long := strings.Repeat("x", 10_000)
	for range 100 {
		f.Append(recordOf(0, "SET k "+long))
	}
	if first, kept := f.Kept(); first != at.Offset || kept < 1_000_000 {
		t.Errorf("with a slow reader %d bytes from %d on are kept", kept, first)
	}
	if n := len(rest(t, slow)); int64(n) != f.Position().Offset-at.Offset {
		t.Errorf("the slow reader got %d bytes", n)
	}
	if _, kept := f.Kept(); kept < 100_000 || kept > 100_000+2*chunkSize {
		t.Errorf("%d bytes are kept", kept)
	}
	if _, ok := f.Resume(at); ok {
		t.Error("what is not kept was gone on with")
	}
	slow.Detach()
	if len(f.readers) != 0 {
		t.Error("a reader is left")
	}
}

func TestALargeRecordIsCopiedOnlyIntoTheBacklog(t *testing.T) {
	const keep = 2 * chunkSize
	line := "SREM " + strings.Repeat("k", 3*chunkSize) + strings.Repeat(" "+strings.Repeat("m", 1000), 8000)
	record := recordOf(0, line)
	for _, plain := range []bool{true, false} {
		var charged, peak int64
		f, words := newTestFeed(keep, &charged), strings.Fields(line)
		if !plain {
			f.o.Plain, words = nil, []string{Record, string(record)}
		}
		f.o.Charge = func(n int64) { charged += n; peak = max(peak, charged) }
		if f.Append(record); peak > keep+2*chunkSize {
			t.Errorf("plain=%t: a feed without readers grew to %d bytes", plain, peak)
		}
		r, _ := f.Resume(f.Position())
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f.Append(record)
		runtime.ReadMemStats(&after)
		if n := int(after.TotalAlloc - before.TotalAlloc); n > len(record)*3/2 {
			t.Errorf("plain=%t: allocated %d bytes for a record of %d", plain, n, len(record))
		}
		var want protocol.Writer
		if want.Command(words...); rest(t, r) != string(want.Drain()) {
			t.Errorf("plain=%t: the reader received a different command", plain)
		}
	}
}

func TestNobodyGoesOnAcrossWhatRedisDoesNotKnow(t *testing.T) {
	var charged int64
	f := newTestFeed(1<<20, &charged)
	r, at := f.Attach()
	f.Append(recordOf(0, "OURS x"))
	if _, err := r.Next(); !errors.Is(err, ErrForeign) {
		t.Errorf("the reader got %v", err)
	}
	if _, ok := f.Resume(at); ok {
		t.Error("it came back, and was given it")
	}
	if _, ok := f.Resume(f.Position()); !ok {
		t.Error("behind it nobody may go on")
	}
}

func TestAMarkedSnapshotEndsAtItsMark(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	mark := NewID()
	for n := range 300 {
		body := make([]byte, n*7)
		for i := range body {
			body[i] = mark[r.IntN(3)] // much that looks like it
		}
		in := bufio.NewReaderSize(iotest.HalfReader(strings.NewReader(string(body)+mark+"*1\r\n")), 64)
		got, err := io.ReadAll(&marked{in: in, mark: []byte(mark)})
		if left, _ := io.ReadAll(in); err != nil || !bytes.Equal(got, body) || string(left) != "*1\r\n" {
			t.Fatalf("of %d bytes came %d (%v), and %q is left", len(body), len(got), err, left)
		}
		if _, err := io.ReadAll(&marked{in: bufio.NewReader(strings.NewReader(string(body) + mark[:39])), mark: []byte(mark)}); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("one that is cut off: %v", err)
		}
	}
}

func TestALogIsReplayedToItsLastWholeTransaction(t *testing.T) {
	text := "#TS:1\r\n*2\r\n$6\r\nSELECT\r\n$1\r\n2\r\n*2\r\n$4\r\nINCR\r\n$1\r\na\r\n*1\r\n$5\r\nMULTI\r\n*2\r\n$4\r\nINCR\r\n$1\r\nb\r\n*2\r\n$4\r\nINCR\r\n$1\r\nc\r\n*1\r\n$4\r\nEXEC\r\n"
	ends := map[int]string{}
	for n := range len(text) + 1 {
		var seen []string
		whole, err := Replay(iotest.OneByteReader(strings.NewReader(text[:n])), &protocol.Limits{}, func(db int, commands [][][]byte) error {
			seen = append(seen, fmt.Sprintf("%d %s", db, commands))
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		ends[int(whole)] = fmt.Sprint(seen)
	}
	if len(ends) != 5 || ends[len(text)] != "[2 [[INCR a]] 2 [[INCR b] [INCR c]]]" {
		t.Errorf("%v", ends)
	}
}

// FuzzReplay: no log does harm.
func FuzzReplay(f *testing.F) {
	f.Add([]byte("*1\r\n$4\r\nPING\r\n*1\r\n$5\r\nMULTI\r\n*1\r\n$4\r\nEXEC\r\nSELECT 1\r\nREPLCONF GETACK *\r\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		whole, _ := Replay(bytes.NewReader(b), &protocol.Limits{}, func(int, [][][]byte) error { return nil })
		if whole < 0 || whole > int64(len(b)) {
			t.Errorf("%d of %d bytes are whole", whole, len(b))
		}
	})
}

// copier is a follower that keeps what it is told.
type copier struct {
	mu    sync.Mutex // guards what follows
	loads int
	seen  []string
}

func (c *copier) Load(_ context.Context, in io.Reader) (int, error) {
	b, err := io.ReadAll(in)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.loads++
	c.seen = []string{string(b)}
	return 0, err
}

func (c *copier) Apply(_ int, commands [][][]byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, args := range commands {
		c.seen = append(c.seen, string(args[len(args)-1]))
	}
	return nil
}

// master is a toy that sends numbers; each connection breaks at a random place.
func master(l net.Listener, numbers int) {
	id, history := NewID(), ""
	for i := range numbers {
		history += fmt.Sprintf("*2\r\n$1\r\nX\r\n$%d\r\n%d\r\n", len(fmt.Sprint(i)), i)
	}
	r := rand.New(rand.NewPCG(3, 4))
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		d := protocol.NewDecoder(conn)
		for {
			reply, err := d.Read()
			if err != nil {
				break
			}
			word := string(reply.Elems[0].Str)
			if word != "PSYNC" {
				if len(reply.Elems) < 2 || string(reply.Elems[1].Str) != "ACK" {
					io.WriteString(conn, "+OK\r\n") //nolint:errcheck // it may be gone
				}
				continue
			}
			at := 0
			if string(reply.Elems[1].Str) == id {
				fmt.Sscan(string(reply.Elems[2].Str), &at)
				at--
				io.WriteString(conn, "+CONTINUE\r\n") //nolint:errcheck // it may be gone
			} else {
				fmt.Fprintf(conn, "+FULLRESYNC %s 0\r\n\n$4\r\nbase", id)
			}
			till := min(at+r.IntN(len(history)/3), len(history))
			io.WriteString(conn, history[at:till]) //nolint:errcheck // it may be gone
			if till < len(history) {
				time.Sleep(5 * time.Millisecond)
				conn.Close()
				break
			}
		}
	}
}

func TestALinkGoesOnWhereItBroke(t *testing.T) {
	suite.Extended(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	const numbers = 2000
	go master(l, numbers)
	var c copier
	link := Follow(Options{
		Dial:    func(ctx context.Context) (net.Conn, error) { return net.Dial("tcp", l.Addr().String()) },
		Timeout: func() time.Duration { return 5 * time.Second },
		To:      &c, Log: slog.New(slog.DiscardHandler),
	}, Position{})
	for range 2000 {
		c.mu.Lock()
		n := len(c.seen)
		c.mu.Unlock()
		if n > numbers {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	link.End(true)
	if g := link.Figures(); g.Full != 1 || g.Partial == 0 || c.loads != 1 || len(c.seen) != numbers+1 {
		t.Fatalf("%d seen, %d loads, %+v", len(c.seen), c.loads, g)
	}
	for i, s := range c.seen[1:] {
		if s != fmt.Sprint(i) {
			t.Fatalf("%s comes in the place of %d", s, i)
		}
	}
}
