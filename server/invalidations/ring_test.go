package invalidations

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

// near is a reader that goes on from where it has come.
type near struct {
	*testing.T
	ring         *Ring
	cursor       string
	held, heeded atomic.Int64
}

func newNear(t *testing.T) *near {
	n := &near{T: t}
	n.ring = New(Options{Epoch: 0xabc,
		Charge: func(delta int64) { n.held.Add(delta) },
		Heed:   func(delta int) { n.heeded.Add(int64(delta)) },
	})
	return n
}

// read reads on, and returns what was answered behind the cursor.
func (n *near) read(how string) string {
	n.Helper()
	q, err := Parse(words(n.cursor+" "+how), 0, operator{})
	if err != nil {
		n.Fatal(err)
	}
	page := n.ring.Read(q)
	n.cursor = fmt.Sprintf("%x-%x", page.epoch, page.from)
	var w protocol.Writer
	page.Reply(&w)
	b, _ := w.Bytes()
	lines := strings.Split(string(b), "\r\n")
	var rest []string
	for _, line := range lines[3:] { // behind the cursor
		if line != "" && line[0] != '$' {
			rest = append(rest, line)
		}
	}
	return strings.Join(rest, " ")
}

func words(line string) (args [][]byte) {
	for _, w := range strings.Fields(line) {
		args = append(args, []byte(w))
	}
	return args
}

func (n *near) expect(how, want string) {
	n.Helper()
	if got := n.read(how); got != want {
		n.Errorf("%q: %q, want %q", how, got, want)
	}
}

func TestReadersGoOnFromTheirCursor(t *testing.T) {
	n := newNear(t)
	n.ring.Add(Change{Name: []byte("unheard")})
	n.expect("", ":0 *0")
	name := []byte("a")
	n.ring.Add(Change{Name: name})
	name[0] = 'X' // it was copied
	n.ring.Add(Change{Kind: Tag, Name: []byte("t")})
	n.ring.Add(Change{Kind: All, DB: 1})
	n.expect("COUNT 2", ":0 *4 key a tag t")
	n.expect("", ":0 *2 flush")
	n.expect("", ":0 *0")
}

func TestReadersGetWhatTheyAskFor(t *testing.T) {
	n := newNear(t)
	n.read("")
	start := n.cursor
	n.ring.Add(Change{Name: []byte("user:1")})
	n.ring.Add(Change{Name: []byte("other")})
	n.ring.Add(Change{DB: 1, Name: []byte("user:2")})
	n.ring.Add(Change{Kind: Tag, Name: []byte("hot")})
	n.ring.Add(Change{Kind: Tag, Name: []byte("cold")})
	for how, want := range map[string]string{
		"prefix user: tag hot": ":0 *4 key user:1 tag hot",
		"PREFIX x PREFIX o":    ":0 *6 key other tag hot tag cold",
		"PREFIX none TAG none": ":0 *0",
	} {
		n.cursor = start
		n.expect(how, want)
	}
}

func TestWhoCannotKnowIsToldOfAGap(t *testing.T) {
	n := newNear(t)
	n.read("")
	old := n.cursor
	n.ring.Doubt()
	n.expect("", ":1 *0")
	n.expect("", ":0 *0")
	n.cursor = old
	n.expect("", ":1 *0")

	n.ring.Add(Change{Name: []byte("lost")})
	for range ringEntries {
		n.ring.Add(Change{Name: []byte("k")})
	}
	n.expect("", ":1 *0")
	n.ring.Add(Change{Name: make([]byte, ringBytes)}) // drives out all others
	n.ring.Add(Change{Name: []byte("k")})
	n.expect("", ":1 *0")
	if n.held.Load() != ringEntries*entryBytes+1 {
		t.Errorf("%d bytes are charged", n.held.Load())
	}
}

func TestAReaderWaitsForAChange(t *testing.T) {
	n := newNear(t)
	n.read("")
	got := make(chan string)
	go func() { got <- n.read("BLOCK 0 PREFIX b") }()
	for wakes := 0; wakes < 2; { // the first change is not for the reader
		n.ring.mu.Lock()
		waits := n.ring.wake != nil
		n.ring.mu.Unlock()
		if waits {
			n.ring.Add(Change{Name: []byte{byte('a' + wakes)}})
			wakes++
		}
	}
	if got := <-got; got != ":0 *2 key b" {
		t.Error(got)
	}
	n.expect("BLOCK 1", ":0 *0")
	go func() { got <- n.read("BLOCK 0") }()
	n.ring.Close()
	if got := <-got; got != ":0 *0" && got != ":1 *0" {
		t.Errorf("at the end: %s", got)
	}
}

func TestNothingIsKeptForNobody(t *testing.T) {
	n := newNear(t)
	if n.ring.Armed() || !n.ring.Arm() || n.ring.Arm() || !n.ring.Armed() || n.heeded.Load() != 1 {
		t.Error("the ring is armed by the first reader, and once")
	}
	n.read("")
	n.ring.Add(Change{Name: []byte("k")})
	n.ring.rest()
	n.ring.Add(Change{Name: []byte("k")})
	if n.ring.Armed() || n.heeded.Load() != 0 || n.held.Load() != 0 {
		t.Errorf("%d bytes are kept, %d heeded", n.held.Load(), n.heeded.Load())
	}
	n.expect("", ":1 *0")
}

func TestMalformedQueries(t *testing.T) {
	for line, want := range map[string]error{
		"x-1": command.ErrCursor, "1-": command.ErrCursor, "-1": protocol.ErrSyntax, "PREFIX": protocol.ErrSyntax,
		"COUNT 0": protocol.ErrSyntax, "BLOCK -1": protocol.ErrSyntax, "COUNT x": protocol.ErrSyntax, "WHAT 1": protocol.ErrSyntax,
	} {
		if _, err := Parse(words(line), 0, operator{}); err != want {
			t.Errorf("%q: %v, want %v", line, err, want)
		}
	}
}

func TestWhichEventsMakeCopiesWrong(t *testing.T) {
	call := &command.Call{}
	key := []byte("k")
	for _, x := range []struct {
		c    *command.Call
		ev   command.Event
		want string
	}{
		{call, command.Event{Key: key, Name: "set"}, "key"},
		{call, command.Event{Key: key, Class: command.NotifyTag}, "tag"},
		{call, command.Event{}, "flush"},
		{nil, command.Event{Key: key, Name: "expired"}, "-"},
		{call, command.Event{Key: key, Class: command.NotifyKeyMiss}, "-"},
		{call, command.Event{Key: key, Class: command.NotifyNew}, "-"},
		{call, command.Event{Key: key, Name: command.Filled}, "-"},
		{call, command.Event{Key: key, Name: command.LeaseEnd}, "-"},
	} {
		got := "-"
		if ch, is := Of(x.c, &x.ev); is {
			got = kindNames[ch.Kind]
		}
		if got != x.want {
			t.Errorf("%+v: %s, want %s", x.ev, got, x.want)
		}
	}
}

// operator is a reader that may use everything.
type operator struct{}

func (operator) MayUse(int) bool        { return true }
func (operator) Scope() namespace.Scope { return namespace.Scope{All: true} }
