package bus

import (
	"encoding/binary"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol/pack"
)

// op is what a message is; the numbers are of the wire.
type op uint8

const (
	opCall  op = 1 + iota // id, kind, body
	opCast                // kind, body
	opReply               // id, status, body
	opRaft                // id, what, group, epoch, from, to, payload
)

// Status of a reply; the numbers are of the wire.
const (
	statusDone    = iota
	statusRefused // surely not handled; the body says why
	statusFailed  // Raft's own error; the body is its text
)

// Lanes keep order: messages of one lane of a connection arrive as they were
// posted, however long; those of different lanes pass each other. Groups have
// the lanes from laneGroups on; replies need no order and take lanes from the top.
const (
	laneCalls = iota
	laneGroups
)

// message is one thing to be sent. It lives on the caller's stack.
type message struct {
	op      op
	class   Class
	kind    uint8         // a call's kind, a reply's status, or what of Raft
	id      uint64        // of a request: given by post; of a reply: the request's
	lane    uint64        // see above
	waiter  waiter        // gets the answer; nil: none is wanted
	timeout time.Duration // for the answer

	relay        bool   // of opRaft: it may go by another node
	group, epoch uint64 // of opRaft
	from, to     string
	entries      *raft.AppendEntriesRequest // its payload, if raftAppend
	prefix       []byte                     // of a call or cast, before its body
	body         []byte                     // the payload of all else
}

// waiter gets the answer of a request exactly once, without any lock held. The
// body is valid during the call. It must not wait.
type waiter interface {
	answered(body []byte, err error)
}

// headOfEntry is about what an entry takes on the wire beside its bytes.
const headOfEntry = 48

// bulk is about the number of bytes of the message.
func (m *message) bulk() int {
	if m.entries == nil {
		return len(m.body)
	}
	n := 0
	for _, e := range m.entries.Entries {
		n += headOfEntry + len(e.Data) + len(e.Extensions)
	}
	return n
}

// appendHead encodes all but the bulk.
func (m *message) appendHead(dst []byte) []byte {
	dst = append(dst, byte(m.op))
	if m.op != opCast {
		dst = binary.AppendUvarint(dst, m.id)
	}
	dst = append(dst, m.kind)
	if m.op != opRaft {
		return append(dst, m.prefix...)
	}
	dst = binary.AppendUvarint(dst, m.group)
	dst = binary.AppendUvarint(dst, m.epoch)
	dst = pack.AppendBytes(dst, m.from)
	dst = pack.AppendBytes(dst, m.to)
	if m.entries != nil {
		dst = appendAppend(dst, m.entries)
	}
	return dst
}

// appendTo encodes the message.
func (m *message) appendTo(dst []byte) []byte { return m.appendBulk(m.appendHead(dst)) }

func (m *message) appendBulk(dst []byte) []byte {
	if m.entries == nil {
		return append(dst, m.body...)
	}
	for _, e := range m.entries.Entries {
		dst = append(dst, e.Data...)
		dst = append(dst, e.Extensions...)
	}
	return dst
}

// transfer makes a message that is sent in turns, or behind one that is. Its
// bulk is retained, not copied, when it is long: it must not change.
func (m *message) transfer() *transfer {
	t := &transfer{id: m.id}
	switch {
	case m.bulk() <= wholeLimit:
		bulk := bufpool.Get(m.bulk())
		defer bufpool.Release(bulk)
		t.segments = [][]byte{m.appendHead(nil), m.appendBulk(bulk)}
	case m.entries == nil:
		t.segments = [][]byte{m.appendHead(nil), m.body}
	default:
		t.segments = append(make([][]byte, 0, 1+len(m.entries.Entries)), m.appendHead(nil))
		for _, e := range m.entries.Entries {
			t.segments = append(t.segments, e.Data)
			if len(e.Extensions) > 0 {
				t.segments = append(t.segments, e.Extensions)
			}
		}
	}
	for _, s := range t.segments {
		t.total += len(s)
		bufpool.Retain(s)
	}
	return t
}

// transfer is a message on its way in chunks. Only the connection's writer
// reads segments; progress is under the connection's lock.
type transfer struct {
	id       uint64 // of the request; 0: none waits
	segments [][]byte
	total    int
	taken    int // bytes given to the writer
	shared   int // bytes of its body if a later transfer has the same one
}

func (t *transfer) eachSegment(f func([]byte)) {
	for _, s := range t.segments {
		f(s)
	}
}

// appendRange copies the bytes from..from+n of the message.
func (t *transfer) appendRange(dst []byte, from, n int) []byte {
	for _, s := range t.segments {
		if from >= len(s) {
			from -= len(s)
			continue
		}
		part := s[from:min(len(s), from+n)]
		dst = append(dst, part...)
		from = 0
		if n -= len(part); n == 0 {
			break
		}
	}
	return dst
}

// lane is an ordered queue of transfers; it exists while it holds any.
type lane struct {
	key   uint64
	id    uint32 // on the wire
	queue []*transfer
}

// passOn marks the latest transfer of the same body as shared, and returns the body's size if there is one. Thousands
// of woken clients can get one answer, which counts once against MaxQueued.
func (l *lane) passOn(body []byte) int {
	const lookBack = 8
	for _, t := range l.queue[max(len(l.queue)-lookBack, 0):] {
		if last := t.segments[len(t.segments)-1]; t.shared == 0 && len(last) == len(body) && &last[0] == &body[0] {
			t.shared = len(body)
			return t.shared
		}
	}
	return 0
}

// piece is one frame that the writer is to make of a transfer.
type piece struct {
	t       *transfer
	lane    uint32
	from, n int
}

func (p piece) append(dst []byte) []byte {
	start := len(dst)
	dst = beginFrame(dst)
	switch {
	case p.n == p.t.total:
		dst = append(dst, formWhole)
	case p.from == 0:
		dst = append(dst, formFirst)
		dst = binary.LittleEndian.AppendUint32(dst, p.lane)
		dst = binary.LittleEndian.AppendUint64(dst, uint64(p.t.total))
	default:
		dst = append(dst, formMore)
		dst = binary.LittleEndian.AppendUint32(dst, p.lane)
	}
	dst = p.t.appendRange(dst, p.from, p.n)
	endFrame(dst, start)
	return dst
}
