package load

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/rdb"
)

// fake is a server that keeps keys, and answers as a test says.
type fake struct {
	addr string

	mu   sync.Mutex
	keys map[string]int // guarded by mu; how often each was made

	// answer is told of each RESTORE; "": it is done. lost: it is done, and the connection ends
	// before the answer.
	answer func(key string) (refusal string, lost bool)
	slots  func() string // what CLUSTER SLOTS answers, encoded

	denySet  bool
	restored []string // guarded by mu; the arguments of each RESTORE, joined by spaces
}

func startFake(t *testing.T, options ...func(*fake)) *fake {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	f := &fake{addr: l.Addr().String(), keys: map[string]int{}, answer: func(string) (string, bool) { return "", false }}
	for _, option := range options {
		option(f)
	}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go f.serve(c)
		}
	}()
	return f
}

func (f *fake) serve(c net.Conn) {
	defer c.Close()
	for dec := protocol.NewDecoder(c); ; {
		r, err := dec.Read()
		if err != nil {
			return
		}
		answer := "+OK\r\n"
		switch string(r.Elems[0].Str) {
		case "SET":
			if f.denySet {
				answer = "-NOPERM User importer has no permissions to run the 'set' command\r\n"
			}
		case "RESTORE":
			f.noteRestore(r.Elems[1:])
			var lost bool
			if answer, lost = f.restore(string(r.Elems[1].Str)); lost {
				c.(*net.TCPConn).CloseWrite() // the answers before arrive: a connection that is closed with bytes unread loses them
				io.Copy(io.Discard, c)
				return
			}
		case "EXISTS", "DEL", "SETRANGE":
			answer = f.part(string(r.Elems[0].Str), string(r.Elems[1].Str))
		case "CLUSTER":
			answer = f.slots()
		}
		if _, err := c.Write([]byte(answer)); err != nil {
			return
		}
	}
}

func (f *fake) noteRestore(args []protocol.Reply) {
	var words []string
	for _, arg := range args {
		words = append(words, string(arg.Str))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.restored = append(f.restored, strings.Join(words, " "))
}

func (f *fake) restore(key string) (answer string, lost bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.keys[key] > 0 {
		return "-BUSYKEY Target key name already exists.\r\n", false
	}
	refusal, lost := f.answer(key)
	if refusal != "" {
		return "-" + refusal + "\r\n", false
	}
	f.keys[key]++
	return "+OK\r\n", lost
}

// part serves the commands for a long string. It has room for two parts.
func (f *fake) part(command, key string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case command == "DEL":
		delete(f.keys, key)
	case command == "SETRANGE" && f.keys[key] == 2:
		return "-OOM command not allowed\r\n"
	case command == "SETRANGE":
		f.keys[key]++
	}
	return fmt.Sprintf(":%d\r\n", f.keys[key])
}

// load puts keys into the servers at addrs.
func load(t *testing.T, keys int, addrs ...string) (Count, error) {
	t.Helper()
	file := []byte("REDIS0010")
	for i := range keys {
		k := fmt.Sprint("k", i)
		file = append(append(append(file, 0, byte(len(k))), k...), 1, 'v')
	}
	rd, err := rdb.NewReader(bytes.NewReader(append(append(file, 0xff), make([]byte, 8)...)), rdb.Limits{})
	if err != nil {
		t.Fatal(err)
	}
	to := NewTarget(func(addr string) (net.Conn, error) { return net.Dial("tcp", addr) }, addrs...)
	defer to.Close()
	l := New(t.Context(), to, Options{})
	err = l.File(rd, FileOptions{})
	count, closeErr := l.Close()
	return count, cmp.Or(err, closeErr)
}

func TestKeysGoToTheMastersOfTheirSlots(t *testing.T) {
	a, b := startFake(t), startFake(t)
	host, port, _ := strings.Cut(b.addr, ":")
	_, first, _ := strings.Cut(a.addr, ":")
	moved := func(mine func(slot uint16) bool, other string) func(string) (string, bool) {
		return func(key string) (string, bool) {
			if slot := protocol.Slot([]byte(key)); !mine(slot) {
				return fmt.Sprintf("MOVED %d %s", slot, other), false
			}
			return "", false
		}
	}
	a.answer = moved(func(s uint16) bool { return s < 8000 }, b.addr)
	b.answer = moved(func(s uint16) bool { return s >= 8000 }, a.addr)
	a.slots = func() string { // of itself it says no address, as Redis may
		return fmt.Sprintf("*2\r\n*3\r\n:0\r\n:7999\r\n*2\r\n$0\r\n\r\n:%s\r\n*3\r\n:8000\r\n:16383\r\n*2\r\n$%d\r\n%s\r\n:%s\r\n", first, len(host), host, port)
	}
	c, err := load(t, 500, a.addr)
	if err != nil || c.Keys != 500 || len(a.keys)+len(b.keys) != 500 || len(a.keys) == 0 || len(b.keys) == 0 {
		t.Errorf("%v: %+v; %d and %d keys", err, c, len(a.keys), len(b.keys))
	}
}

func TestWhatWasNotDoneIsSentAgain(t *testing.T) {
	f := startFake(t)
	asked := map[string]int{}
	f.answer = func(key string) (string, bool) {
		asked[key]++
		switch {
		case key == "k3" && asked[key] == 1:
			return "CLUSTERDOWN nobody leads", false
		case key == "k5" && asked[key] == 1:
			return "LOADING soon", false
		case key == "k7": // it is done, but nobody hears of it
			return "", true
		}
		return "", false
	}
	f.keys["k2"] = 1 // behind k7 nobody could say who has made it
	c, err := load(t, 20, f.addr)
	if err != nil || c.Keys != 19 || c.There != 1 || len(f.keys) != 20 {
		t.Errorf("%v: %+v, %d keys", err, c, len(f.keys))
	}
}

func TestAnotherServerIsAskedWhenOneIsLost(t *testing.T) {
	gone, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := gone.Addr().String()
	gone.Close()
	f := startFake(t)
	if c, err := load(t, 20, addr, f.addr); err != nil || c.Keys != 20 {
		t.Errorf("%v: %+v", err, c)
	}
}

func TestARefusalNamesTheKey(t *testing.T) {
	f := startFake(t)
	f.answer = func(string) (string, bool) { return "OOM command not allowed", false }
	if _, err := load(t, 1, f.addr); err == nil || !strings.Contains(err.Error(), `key "k0"`) || !strings.Contains(err.Error(), "OOM") {
		t.Errorf("%v", err)
	}
}

func TestARefusedLongValueLeavesNoPart(t *testing.T) {
	f := startFake(t)
	to := NewTarget(func(addr string) (net.Conn, error) { return net.Dial("tcp", addr) }, f.addr)
	defer to.Close()
	l := New(t.Context(), to, Options{UseSet: true})
	err := l.set(Key{Name: "k"}, make([]byte, LongValue+1))
	count, _ := l.Close()
	if err == nil || !strings.Contains(err.Error(), "OOM") || count.Keys != 0 || len(f.keys) != 0 {
		t.Errorf("got %v and %+v, and the server has %v; want an OOM error and no key", err, count, f.keys)
	}
}

func TestOnlyShortStringsForCachedUseSet(t *testing.T) {
	for _, c := range []struct {
		server   Server
		length   int
		restored int
	}{
		{Server{Cached: "0.8.0"}, 10, 0},
		{Server{Cached: "0.8.0"}, 2 * shortString, 1},
		{Server{Redis: "6.0.0"}, 10, 1}, // it lacks PXAT
	} {
		f := startFake(t)
		to := NewTarget(func(addr string) (net.Conn, error) { return net.Dial("tcp", addr) }, f.addr)
		defer to.Close()
		p, err := rdb.Open(rdb.Seal(append([]byte{0, 0x40 | byte(c.length>>8), byte(c.length)}, make([]byte, c.length)...), rdb.Version))
		if err != nil {
			t.Fatal(err)
		}
		l := New(t.Context(), to, Options{Server: c.server})
		err = l.Payload(Key{Name: "k"}, p)
		count, closeErr := l.Close()
		if err := cmp.Or(err, closeErr); err != nil || count.Keys != 1 || f.keys["k"] != c.restored {
			t.Errorf("%+v: got %v, %+v and %d calls of RESTORE", c, err, count, f.keys["k"])
		}
	}
}

func TestAUserWithoutSetRestoresShortStrings(t *testing.T) {
	payload := rdb.AppendText(nil, []byte("value"))
	p, err := rdb.Open(payload)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		replace  bool
		expireAt int64
		options  string
	}{
		{false, 0, "ABSTTL"},
		{false, 1 << 42, "ABSTTL"},
		{true, 0, "ABSTTL REPLACE"},
		{true, 1 << 42, "ABSTTL REPLACE"},
	} {
		f := startFake(t, func(f *fake) { f.denySet = true })
		to := NewTarget(func(addr string) (net.Conn, error) { return net.Dial("tcp", addr) }, f.addr)
		defer to.Close()
		l := New(t.Context(), to, Options{Server: Server{Cached: "0.8.0"}, Replace: c.replace})
		err := l.Payload(Key{Name: "k", ExpireAt: c.expireAt}, p)
		count, closeErr := l.Close()

		want := fmt.Sprintf("k %d %s %s", c.expireAt, payload, c.options)
		if err := cmp.Or(err, closeErr); err != nil || count.Keys != 1 || len(f.restored) != 1 || f.restored[0] != want {
			t.Errorf("%+v: got %v, %+v and RESTORE %q; want %q", c, err, count, f.restored, want)
		}
	}
}
