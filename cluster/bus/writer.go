package bus

import (
	"runtime"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol/pack"
)

const (
	piecesAtOnce = 3         // chunks of long messages in one write
	keepBuffer   = 32 << 10  // a longer write buffer returns to the pool
	frameRoom    = 256       // for the headers of a frame and its message
	firstBuffer  = 8 << 10   // of a reader
	maxBuffer    = 128 << 10 // a reader's buffer grows to this when reads fill it
)

// write sends what has gathered, until the connection ends. While one batch is
// with the system the next one gathers: the busier, the larger the batches.
func (c *conn) write() {
	var spare []byte
	defer func() { bufpool.Release(spare) }()
	out := batchWriter(c.nc)
	for {
		c.mu.Lock()
		for c.err == nil && !c.due && len(c.active) == 0 {
			c.wake.Wait()
		}
		if c.err != nil {
			c.mu.Unlock()
			return
		}
		if len(c.active) == 0 {
			// Whoever is about to post does so first: a quarter less CPU for a lonely
			// call, 40 % less for 50 goroutines that each wait for their own.
			c.mu.Unlock()
			runtime.Gosched()
			c.mu.Lock()
			if c.err != nil {
				c.mu.Unlock()
				return
			}
		}
		batch, frames, pieces, taken := c.stage(spare)
		c.mu.Unlock()
		batch = bufpool.Grow(batch, taken-len(batch)+pieces.n*frameRoom)
		for _, p := range pieces.list[:pieces.n] {
			batch = p.append(batch)
			if p.from+p.n == p.t.total {
				p.t.eachSegment(bufpool.Release)
			}
		}
		spare = batch[:0]
		if _, err := out.Write(batch); err != nil {
			c.fail(err)
			return
		}
		c.written(batch, frames+pieces.n, taken)
		if cap(spare) > keepBuffer {
			bufpool.Release(spare)
			spare = nil
		}
	}
}

type pieces struct {
	list [piecesAtOnce]piece
	n    int
}

// stage takes what is to be written now: the frames in out, and a piece of each
// of the next transfers in turn. From here on, all of it counts as sent.
func (c *conn) stage(spare []byte) (batch []byte, frames int, p pieces, taken int) {
	batch, frames, taken = c.out, c.frames, len(c.out)
	c.out, c.frames, c.due = spare, 0, false
	c.sent = c.posted
	for p.n < piecesAtOnce && len(c.active) > 0 {
		p.list[p.n] = c.nextPiece()
		taken += p.list[p.n].n
		p.n++
	}
	return batch, frames, p, taken
}

// nextPiece takes a chunk of the lane whose turn it is.
func (c *conn) nextPiece() piece {
	c.turn %= len(c.active)
	l := c.active[c.turn]
	t := l.queue[0]
	p := piece{t: t, lane: l.id, from: t.taken, n: min(chunkSize, t.total-t.taken)}
	if t.taken == 0 && t.total <= maxFrame-frameHeader-64 && t.total <= wholeLimit+chunkSize {
		p.n = t.total
	}
	if t.taken += p.n; t.taken < t.total {
		c.turn++
		return p
	}
	if t.id != 0 {
		c.stamp(t.id, 0)
	}
	c.shared -= t.shared
	l.queue[0] = nil
	if l.queue = l.queue[1:]; len(l.queue) == 0 {
		delete(c.lanes, l.key)
		c.active = append(c.active[:c.turn], c.active[c.turn+1:]...)
	} else {
		c.turn++
	}
	return p
}

func (c *conn) written(batch []byte, frames, taken int) {
	s := &c.bus.stats
	s.writes.Add(1)
	s.framesOut.Add(uint64(frames))
	s.bytesOut.Add(uint64(len(batch)))
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.account(-taken)
	}
}

// read takes frames off the connection until it ends.
func (c *conn) read() error {
	buf := make([]byte, firstBuffer)
	long := assemblies{limit: c.bus.opts.MaxMessage}
	defer long.release()
	filled := 0
	in := connReader(c.nc)
	for {
		n, err := in.Read(buf[filled:])
		if filled += n; n > 0 {
			c.heard.Store(int64(c.bus.elapsed()))
			c.bus.stats.bytesIn.Add(uint64(n))
			used, need, bad := c.consume(buf[:filled], &long)
			if bad == errFrame {
				c.bus.stats.malformed.Add(1)
			}
			if bad != nil {
				return bad
			}
			buf, filled = shift(buf, used, filled, need)
		}
		if err != nil {
			return err
		}
	}
}

// shift moves what is left to the front, in a larger buffer if the frame needs
// one or the last read filled this.
func shift(buf []byte, used, filled, need int) ([]byte, int) {
	size := len(buf)
	if filled == size && size < maxBuffer {
		size *= 2
	}
	for size < need {
		size *= 2
	}
	left := buf[used:filled]
	if size > len(buf) {
		buf = make([]byte, size)
	}
	copy(buf, left)
	return buf, len(left)
}

// consume handles all whole frames of b. It returns how many bytes they took
// and how many the next frame needs.
func (c *conn) consume(b []byte, long *assemblies) (used, need int, err error) {
	frames := uint64(0)
	defer func() { c.bus.stats.framesIn.Add(frames) }()
	for {
		if c.ended.Load() {
			return used, 0, errGone
		}
		body, n, need, err := cutFrame(b[used:])
		if n == 0 || err != nil {
			return used, need, err
		}
		if err := c.frame(body, long); err != nil {
			return used, 0, err
		}
		used += n
		frames++
	}
}

func (c *conn) frame(body []byte, long *assemblies) error {
	cur := pack.Reader{Rest: body}
	switch form := cur.Byte(); form {
	case formWhole:
		return c.message(cur.Rest, false)
	case formFirst, formMore:
		lane := uint32(cur.Byte()) | uint32(cur.Byte())<<8 | uint32(cur.Byte())<<16 | uint32(cur.Byte())<<24
		var message []byte
		var err error
		if form == formFirst {
			total := cur.U64()
			if cur.Bad {
				return errFrame
			}
			if total > strangerLimit && !c.sameCluster() {
				return errFrame
			}
			message, err = long.first(lane, total, cur.Rest)
		} else {
			if cur.Bad {
				return errFrame
			}
			message, err = long.more(lane, cur.Rest)
		}
		if err != nil || message == nil {
			return err
		}
		defer bufpool.Release(message)
		return c.message(message, true)
	}
	return errFrame
}

// message gives a message to whom it is for. An owned message has a buffer of its own, which may be retained.
func (c *conn) message(b []byte, owned bool) error {
	cur := pack.Reader{Rest: b}
	o := op(cur.Byte())
	var id uint64
	if o != opCast {
		id = cur.Uvarint()
	}
	kind := cur.Byte()
	if cur.Bad {
		return errFrame
	}
	switch o {
	case opCall:
		c.bus.called(Request{From: c.remote.Node, Peer: &c.remote, Body: cur.Rest, conn: c, id: id}, kind)
	case opCast:
		c.bus.called(Request{From: c.remote.Node, Peer: &c.remote, Body: cur.Rest, conn: c}, kind)
	case opReply:
		c.replied(id, kind, cur.Rest)
	case opRaft:
		return c.bus.raftArrived(c, c.remote, id, raftKind(kind), cur, owned)
	default:
		return errFrame
	}
	return nil
}

// replied passes an answer on; one that came too late is for nobody.
func (c *conn) replied(id uint64, status uint8, body []byte) {
	w, waits := c.complete(id)
	if !waits {
		return
	}
	switch status {
	case statusDone:
		w.answered(body, nil)
	case statusRefused:
		w.answered(nil, errorReply(ErrUnsent, c.to, refusal(body)))
	default:
		w.answered(nil, errorReply(ErrUnknown, c.to, refusal(body)))
	}
}
