package tracking

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cachedserver/cached/internal/namespace"
)

// near is a client that caches.
type near struct {
	id      uint64
	proto   int
	listens bool
	told    []string
}

func (n *near) ID() uint64             { return n.id }
func (n *near) Proto() int             { return n.proto }
func (n *near) Listens(string) bool    { return n.listens }
func (n *near) MayUse(int) bool        { return true }
func (n *near) Scope() namespace.Scope { return namespace.Scope{All: true} }
func (n *near) Push(b []byte)          { n.Send(b) }
func (n *near) Send(b []byte)          { n.told = append(n.told, strings.ReplaceAll(string(b), "\r\n", " ")) }

// world is a table, its clients, and what it has told others.
type world struct {
	*testing.T
	*Table
	clients      map[uint64]*near
	held, heeded atomic.Int64
}

func newWorld(t *testing.T) *world {
	w := &world{T: t, clients: map[uint64]*near{}}
	w.Table = New(Options{
		Charge: func(delta int64) { w.held.Add(delta) },
		Heed:   func(delta int) { w.heeded.Add(int64(delta)) },
		Find: func(id uint64) Client {
			if c := w.clients[id]; c != nil {
				return c
			}
			return nil
		},
	})
	return w
}

// client adds a client, which tracks if how is more than "-".
func (w *world) client(id uint64, proto int, how string) *near {
	w.Helper()
	c := &near{id: id, proto: proto}
	w.clients[id] = c
	if how != "-" {
		if err := w.track(c, how); err != nil {
			w.Fatal(err)
		}
	}
	return c
}

func (w *world) track(c *near, how string) error {
	var args [][]byte
	for _, word := range strings.Fields(how) {
		args = append(args, []byte(word))
	}
	t, err := w.Parse(args)
	if err != nil {
		return err
	}
	return w.Start(c, t)
}

// heard compares what a client was told since the last time.
func (w *world) heard(c *near, want ...string) {
	w.Helper()
	if fmt.Sprint(c.told) != fmt.Sprint(want) {
		w.Errorf("client %d was told %q, want %q", c.id, c.told, want)
	}
	c.told = nil
}

const (
	ofK   = ">2 $10 invalidate *1 $1 k "
	ofAll = ">2 $10 invalidate _ "
)

func TestWhoReadAKeyIsToldOnce(t *testing.T) {
	w := newWorld(t)
	a, b := w.client(1, 3, ""), w.client(2, 3, "")
	w.Remember([]byte("k"), 1)
	w.Remember([]byte("k"), 1)
	w.Changed(0, []byte("other"), 2)
	w.heard(a)
	w.Changed(0, []byte("k"), 2)
	w.Changed(0, []byte("k"), 2)
	w.heard(a, ofK)
	w.heard(b)
}

func TestNobodyIsToldOfItsOwnWritesThatAsksNotTo(t *testing.T) {
	w := newWorld(t)
	a, b := w.client(1, 3, "NOLOOP"), w.client(2, 3, "BCAST NOLOOP")
	for by, want := range map[uint64][2][]string{0: {{ofK}, {ofK}}, 1: {nil, {ofK}}, 2: {{ofK}, nil}} {
		w.Remember([]byte("k"), 1)
		w.Changed(0, []byte("k"), by)
		w.heard(a, want[0]...)
		w.heard(b, want[1]...)
	}
	if w.keys.Load() != 0 {
		t.Error("a key that its reader changed is still noted")
	}
}

func TestPrefixesAreToldOfAllThatBeginsWithThem(t *testing.T) {
	w := newWorld(t)
	all, some := w.client(1, 3, "BCAST"), w.client(2, 3, "BCAST PREFIX k PREFIX x")
	if err := w.track(some, "BCAST PREFIX y"); err != nil {
		t.Fatal(err)
	}
	w.Changed(0, []byte("k"), 0)
	w.Changed(0, []byte("other"), 0)
	w.heard(some, ofK)
	w.heard(all, ofK, ">2 $10 invalidate *1 $5 other ")
	if _, _, n := w.Figures(); n != 4 {
		t.Errorf("%d prefixes, want 4", n)
	}
	w.Remember([]byte("k"), 2) // before it chose prefixes
	w.Forget([]byte("k"))
	w.heard(some)
}

func TestMessagesGoToWhomAClientNamed(t *testing.T) {
	w := newWorld(t)
	to := w.client(9, 2, "-")
	a := w.client(1, 3, "REDIRECT 9")
	say := func() {
		w.Remember([]byte("k"), 1)
		w.Changed(0, []byte("k"), 0)
	}
	say()
	w.heard(to) // it does not listen to the channel
	to.listens = true
	say()
	w.heard(to, "*3 $7 message $20 __redis__:invalidate *1 $1 k ")
	to.proto = 3
	say()
	w.heard(to, ofK)

	tr := w.trackers[1]
	if tr.Broken() || tr.Redirect() != 9 {
		t.Error("the client that was named is there")
	}
	delete(w.clients, 9)
	say()
	say()
	w.heard(a, ">2 $21 tracking-redir-broken :9 ")
	if !tr.Broken() || fmt.Sprint(tr.Flags()) != "[on broken_redirect]" {
		t.Errorf("the client that was named is gone: %v", tr.Flags())
	}
}

// TestRESP2HearsNothingByItself: it could not tell a message from a reply.
func TestRESP2HearsNothingByItself(t *testing.T) {
	w := newWorld(t)
	c := w.client(1, 2, "")
	c.listens = true
	w.Remember([]byte("k"), 1)
	w.Changed(0, []byte("k"), 0)
	w.heard(c)
}

func TestTheTableIsBounded(t *testing.T) {
	w := newWorld(t)
	c := w.client(1, 3, "")
	w.Bound(10, 0)
	for i := range 100 {
		w.Remember(fmt.Appendf(nil, "k%d", i), 1)
		w.Trim()
	}
	if keys, items, _ := w.Figures(); keys != 10 || items != 10 || len(c.told) != 90 {
		t.Errorf("%d keys with %d readers are noted, and %d were told of", keys, items, len(c.told))
	}
	if w.Bound(3, 0); len(c.told) != 97 {
		t.Errorf("%d were told of", len(c.told))
	}
}

func TestWhatIsInDoubtIsForgotten(t *testing.T) {
	w := newWorld(t)
	a, b := w.client(1, 3, ""), w.client(2, 3, "BCAST PREFIX nothing")
	w.Remember([]byte("k"), 1)
	w.Remember([]byte("stays"), 1)
	w.ForgetAll(func(key []byte) bool { return string(key) == "k" })
	w.heard(a, ofK)
	w.heard(b, ofAll)
	w.Flushed(-1)
	w.heard(a, ofAll)
	w.heard(b, ofAll)
	if w.keys.Load() != 0 {
		t.Error("keys are noted after a flush")
	}
}

func TestAllIsGivenBack(t *testing.T) {
	w := newWorld(t)
	a, b := w.client(1, 3, ""), w.client(2, 3, "BCAST")
	for i := range 100 {
		w.Remember(fmt.Appendf(nil, "k%d", i), uint64(1+i%3))
	}
	if w.Clients() != 2 || w.heeded.Load() != 2 || w.held.Load() < 100*keyCost {
		t.Errorf("%d clients, %d heeded, %d bytes", w.Clients(), w.heeded.Load(), w.held.Load())
	}
	w.Stop(a.id)
	w.Stop(a.id)
	w.Stop(b.id)
	if w.Clients() != 0 || w.heeded.Load() != 0 || w.held.Load() != 0 || w.Any() {
		t.Errorf("%d clients, %d heeded, %d bytes are left", w.Clients(), w.heeded.Load(), w.held.Load())
	}
}

func TestOptionsThatDoNotGoTogether(t *testing.T) {
	for _, x := range []struct {
		first, then string
		want        error
	}{
		{"-", "REDIRECT 1 REDIRECT 1", errTwoRedirects},
		{"-", "REDIRECT 77", errNoRedirect},
		{"-", "PREFIX a", errPrefixAlone},
		{"-", "BCAST OPTIN", errOptBcast},
		{"-", "OPTIN OPTOUT", errOptBoth},
		{"-", "BCAST PREFIX a PREFIX ab", errPrefixNew("a", "ab")},
		{"BCAST PREFIX a", "BCAST PREFIX ab", errPrefixOld("ab", "a")},
		{"BCAST", "", errSwitchBcast},
		{"OPTIN", "OPTOUT", errSwitchOpt},
		{"OPTIN", "optin noloop", nil},
	} {
		w := newWorld(t)
		c := w.client(1, 3, x.first)
		if got := w.track(c, x.then); fmt.Sprint(got) != fmt.Sprint(x.want) {
			t.Errorf("%q, then %q: %v, want %v", x.first, x.then, got, x.want)
		}
	}
}

func TestCachingIsSaidForOneCommand(t *testing.T) {
	w := newWorld(t)
	w.client(1, 3, "OPTIN")
	w.client(2, 3, "OPTOUT")
	in, out := w.trackers[1], w.trackers[2]
	var none *Tracker
	for _, x := range []struct {
		t    *Tracker
		word string
		want error
	}{{none, "YES", errNotCaching}, {out, "YES", errCachingYes}, {in, "NO", errCachingNo}, {in, "yes", nil}, {out, "no", nil}} {
		if got := x.t.Say([]byte(x.word)); got != x.want {
			t.Errorf("%s: %v, want %v", x.word, got, x.want)
		}
	}
	if !in.Notes() || out.Notes() || none.Notes() {
		t.Error("what was said is not heeded")
	}
	in.Spent()
	out.Spent()
	if in.Notes() || !out.Notes() || in.Said() {
		t.Error("what was said lasts")
	}
}
