package bus

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// attack sends bytes to the bus's port and returns what came back until the
// connection was closed.
func attack(t *testing.T, b *Bus, sent []byte) []byte {
	t.Helper()
	nc, err := net.Dial("tcp", b.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	nc.SetDeadline(time.Now().Add(30 * time.Second))
	nc.Write(sent) //nolint:errcheck // it may be closed on us
	if tcp, ok := nc.(*net.TCPConn); ok && len(sent) > 0 {
		tcp.CloseWrite() //nolint:errcheck // as above
	}
	back, err := io.ReadAll(nc)
	if ne, ok := err.(net.Error); ok && ne.Timeout() {
		t.Error("the bus holds a hostile connection open")
	}
	return back
}

func greeting(h hello) []byte {
	var out bytes.Buffer
	writeGreeting(&out, h.append(nil)) //nolint:errcheck // into memory
	return out.Bytes()
}

func honest() hello {
	return hello{oldest: 1, newest: 1, purpose: purposeFrames, cluster: "test", id: "id-1", node: "a", incarnation: 1, want: "b"}
}

func frameOf(body ...byte) []byte {
	f := append(beginFrame(nil), body...)
	endFrame(f, 0)
	return f
}

func TestHostileInputHasNoEffect(t *testing.T) {
	y := newYard(t)
	var log logged
	b := y.open("b", log.option, func(o *Options) { o.DialTimeout = 300 * time.Millisecond })
	called := 0
	b.Handle(1, func(r Request) { called++; r.Reply(nil) })
	group := b.Transport(7, "b#1.1", 3)
	defer group.Close()

	change := func(f func(*hello)) []byte {
		h := honest()
		f(&h)
		return greeting(h)
	}
	raftFrame := func(from, to string, group, epoch uint64) []byte {
		m := message{op: opRaft, kind: uint8(raftVote), id: 1, group: group, epoch: epoch, from: from, to: to,
			body: appendVote(nil, 3, 9, 9, 9, false)}
		f := m.appendTo(append(beginFrame(nil), formWhole))
		endFrame(f, 0)
		return append(greeting(honest()), f...)
	}
	random := make([]byte, 64<<10)
	rnd := rand.NewChaCha8([32]byte{1})
	rnd.Read(random) //nolint:errcheck // never fails
	endless := append(greeting(honest()), 0xff, 0xff, 0xff, 0x7f)
	announce := binary.LittleEndian.AppendUint64([]byte{formFirst, 1, 0, 0, 0}, 1<<40)
	for name, sent := range map[string][]byte{
		"nothing":                 nil,
		"random bytes":            random,
		"HTTP":                    []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
		"RESP":                    []byte("*1\r\n$4\r\nPING\r\n"),
		"half a hello":            greeting(honest())[:20],
		"a hello that lies":       append([]byte("cbus\xff\x07"), bytes.Repeat([]byte{0xff}, 0x7ff)...),
		"an endless hello":        append([]byte("cbus\xff\xff"), random...),
		"another name":            change(func(h *hello) { h.cluster = "prod" }),
		"another cluster":         change(func(h *hello) { h.id = "id-2" }),
		"a version of the future": change(func(h *hello) { h.oldest, h.newest = 9, 9 }),
		"a version of the past":   change(func(h *hello) { h.oldest, h.newest = 0, 0 }),
		"for another node":        change(func(h *hello) { h.want = "c" }),
		"for another life":        change(func(h *hello) { h.wantLife = 9 }),
		"my own name":             change(func(h *hello) { h.node, h.incarnation = "b", 9 }),
		"no purpose":              change(func(h *hello) { h.purpose = 77 }),
		"no node":                 change(func(h *hello) { h.node = "" }),
		"random frames":           append(greeting(honest()), random...),
		"an endless frame":        endless,
		"an empty frame":          append(greeting(honest()), make([]byte, 8)...),
		"a damaged frame":         append(greeting(honest()), 2, 0, 0, 0, 1, 2, 3, 4, 1, 1),
		"an unknown form":         append(greeting(honest()), frameOf(9, 1, 2, 3)...),
		"an unknown message":      append(greeting(honest()), frameOf(formWhole, 99, 1, 1)...),
		"an empty message":        append(greeting(honest()), frameOf(formWhole)...),
		"a chunk of nothing":      append(greeting(honest()), frameOf(formMore, 1, 0, 0, 0, 5)...),
		"a message of 1 TB":       append(greeting(honest()), frameOf(announce...)...),
		"an unknown Raft message": append(greeting(honest()), frameOf(formWhole, byte(opRaft), 1, 88, 7, 3, 5, 'a', '#', '1', '.', '1', 5, 'b', '#', '1', '.', '1')...),
		"a forged sender":         raftFrame("c#1.1", "b#1.1", 7, 3),
		"a forged sender (none)":  raftFrame("", "b#1.1", 7, 3),
		"another receiver":        raftFrame("a#1.1", "b#2.1", 7, 3),
		"another group":           raftFrame("a#1.1", "b#1.1", 8, 3),
		"another epoch":           raftFrame("a#1.1", "b#1.1", 7, 2),
		"a snapshot of a stranger": change(func(h *hello) {
			h.purpose, h.id = purposeStream, ""
		}),
		"a snapshot of nothing": append(change(func(h *hello) { h.purpose = purposeStream }), random...),
	} {
		t.Run(name, func(t *testing.T) {
			done := make(chan []byte, 1)
			go func() { done <- attack(t, b, sent) }()
			select {
			case <-done:
			case <-time.After(time.Minute):
				t.Error("still open")
			}
		})
	}
	if called != 0 || len(group.Consumer()) != 0 {
		t.Errorf("%d calls handled, %d messages reached Raft", called, len(group.Consumer()))
	}
	eventually(t, "all connections are gone", func() bool { return b.Stats().Connections == 0 })
	if s := b.Stats(); s.Misaddressed != 3 || s.Strangers < 1 || s.Refused < 14 || s.Queued != 0 {
		t.Errorf("%+v", s)
	}
	before := log.count()
	for range 20 {
		attack(t, b, random[:100])
		attack(t, b, greeting(hello{oldest: 9, newest: 9, purpose: purposeFrames, cluster: "x", node: "y"}))
		attack(t, b, raftFrame("c#1.1", "b#1.1", 7, 3))
	}
	if n := log.count(); n != before || n > 20 || strings.Count(log.text(), "not the node that sent it") != 1 {
		t.Errorf("%d log lines, %d after the same again:\n%s", before, n, log.text())
	}
}

func TestMemoryOfAHostileConnectionIsBounded(t *testing.T) {
	y := newYard(t)
	b := y.open("b", func(o *Options) { o.MaxMessage = 1 << 20 })
	nc, err := net.Dial("tcp", b.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	nc.Write(greeting(honest())) //nolint:errcheck // seen below
	if _, err := readGreeting(nc); err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	chunk := make([]byte, 60<<10)
	sent := 0
	for lane := uint32(1); lane < 4000; lane++ { // begin many, end none
		body := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint32([]byte{formFirst}, lane), 1<<20)
		if _, err := nc.Write(frameOf(append(body, chunk...)...)); err != nil {
			break
		}
		sent += len(chunk)
	}
	runtime.ReadMemStats(&after)
	if grown := int(after.HeapAlloc) - int(before.HeapAlloc); sent > 16<<20 || grown > 64<<20 {
		t.Errorf("%d bytes taken, heap grew by %d", sent, grown)
	}
	eventually(t, "it is closed", func() bool { return b.Stats().Connections == 0 })
}

func TestPacketsOfAnotherClusterAreDropped(t *testing.T) {
	y := newYard(t)
	b, other, named := y.open("b"), y.open("o", func(o *Options) { o.ClusterID = "id-2" }), y.open("n", func(o *Options) { o.ClusterName = "x" })
	joiner := y.open("j", func(o *Options) { o.ClusterID = "" })
	for _, from := range []*Bus{other, named, joiner} {
		if _, err := from.Gossip().WriteTo([]byte(from.Self()), b.Addr()); err != nil {
			t.Fatal(err)
		}
	}
	nc, err := net.Dial("udp", b.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	for _, p := range []string{"x", "cB", "cB\x01", "cB\x02aaaaaaaaaaaaaaaaaaaa", "GET /aaaaaaaaaaaaaaaaaaaaa"} {
		nc.Write([]byte(p)) //nolint:errcheck // loopback
	}
	eventually(t, "all are counted", func() bool { return b.Stats().Refused == 7 && b.Stats().PacketsIn == 1 })
	if p := <-b.Gossip().PacketCh(); string(p.Buf) != "j" {
		t.Errorf("got %q", p.Buf)
	}
}

func FuzzFrames(f *testing.F) {
	m := message{op: opRaft, kind: uint8(raftAppend), id: 1, group: 7, epoch: 3, from: "a#1.1", to: "b#1.1",
		entries: &raft.AppendEntriesRequest{Term: 3, Entries: []*raft.Log{{Index: 5, Term: 2, Data: []byte("xyz")}}}}
	f.Add(m.appendTo([]byte{formWhole}))
	f.Add([]byte{formWhole, byte(opCall), 1, 1, 'x'})
	f.Add(append([]byte{formFirst, 1, 0, 0, 0, 40, 0, 0, 0, 0, 0, 0, 0}, "abcdef"...))
	f.Add([]byte{formMore, 1, 0, 0, 0, 'g'})
	b := &Bus{opts: Options{Self: "b"}.withDefaults(), groups: map[uint64][]*Transport{}, connections: connections{stop: make(chan struct{})}}
	b.inbounds.New = newInbound
	id := "id"
	b.id.Store(&id)
	group := &Transport{bus: b, group: 7, local: "b#1.1", epoch: 3, consumer: make(chan raft.RPC, 1),
		answers: make(chan *inbound, 1), senders: map[string][]byte{}, stop: make(chan struct{})}
	b.groups[7] = []*Transport{group}
	b.Handle(1, echo)
	c := b.newConn("a", func(*conn, error) {})
	c.remote = Peer{Node: "a", ClusterID: id}
	f.Fuzz(func(t *testing.T, body []byte) {
		long := assemblies{limit: 1 << 20}
		framed := frameOf(body...)
		c.consume(framed, &long) //nolint:errcheck // it must not panic
		c.consume(body, &long)   //nolint:errcheck // as above
		if long.held > 2<<20 {
			t.Fatal("too much is held")
		}
		c.mu.Lock()
		c.out, c.queued, c.due = nil, 0, false
		c.mu.Unlock()
		for len(group.consumer) > 0 {
			<-group.consumer
			<-group.answers
		}
	})
}

func FuzzHello(f *testing.F) {
	h := honest()
	f.Add(h.append(nil))
	w := welcome{refusal: "no", node: "a", version: 1}
	f.Add(w.append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		var h hello
		if h.decode(b) == nil {
			var again hello
			if err := again.decode(h.append(nil)); err != nil || again != h {
				t.Fatalf("%+v became %+v, %v", h, again, err)
			}
		}
		var w welcome
		w.decode(b) //nolint:errcheck // it must not panic
	})
}

func FuzzRaftCodec(f *testing.F) {
	r := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 8, Entries: []*raft.Log{
		{Index: 9, Term: 2, Type: raft.LogCommand, Data: []byte("xyz"), AppendedAt: time.Unix(1, 2)},
		{Index: 10, Term: 3, Type: raft.LogNoop, Extensions: []byte("e")}}}
	m := message{entries: r, op: opCast}
	f.Add(m.appendTo(nil)[2:])
	f.Add(appendInstall(nil, &raft.InstallSnapshotRequest{Term: 3, Configuration: []byte("c")}))
	f.Add(appendVote(nil, 3, 1, 2, 3, true))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, owned := range []bool{false, true} {
			r, err := decodeAppend(b, owned)
			if err != nil {
				continue
			}
			m := message{entries: r, op: opCast}
			again, err := decodeAppend(appendEntriesOf(m), owned)
			if err != nil || len(again.Entries) != len(r.Entries) || again.Term != r.Term {
				t.Fatalf("%+v became %+v, %v", r, again, err)
			}
			for i, e := range r.Entries {
				o := again.Entries[i]
				if e.Index != o.Index || e.Term != o.Term || e.Type != o.Type || !bytes.Equal(e.Data, o.Data) || !e.AppendedAt.Equal(o.AppendedAt) {
					t.Fatalf("entry %+v became %+v", e, o)
				}
			}
		}
		decodeInstall(b)                                    //nolint:errcheck // they must not panic
		decodeVote(b)                                       //nolint:errcheck // as above
		decodeVerdict(b)                                    //nolint:errcheck // as above
		decodeAppendReply(b, &raft.AppendEntriesResponse{}) //nolint:errcheck // as above
	})
}

// appendEntriesOf encodes a request with its entries' bytes.
func appendEntriesOf(m message) []byte {
	dst := appendAppend(nil, m.entries)
	for _, e := range m.entries.Entries {
		dst = append(append(dst, e.Data...), e.Extensions...)
	}
	return dst
}
