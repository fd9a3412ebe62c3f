package replicate

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/protocol"
)

// history reads the commands that a master sends.
type history struct {
	apply  func(db int, commands [][][]byte) error
	asked  func(fsync bool) error    // the master wants to know how far we are
	passed func(bytes int64, db int) // so many more had their effect, and db is selected now
	db     int
	from   int        // db of the first in queue
	queue  [][][]byte // of MULTI
	queued int64      // bytes since MULTI
	multi  bool
}

// stream applies what comes, until the connection breaks, or, of a link that shall
// end, until nothing comes any more.
func (s *session) stream() error {
	h := history{apply: s.o.To.Apply, asked: s.answerGetAck, passed: s.advance, db: s.Position().DB}
	var till time.Time // when a link that ends has waited long enough
	var p protocol.Parser
	var args [][]byte
	buf, at := make([]byte, 0, readBuffer), 0
	for {
		n, more, err := p.Next(buf[at:], args[:0], &s.o.Limits)
		if err != nil {
			return fmt.Errorf("cannot parse the master's stream at offset %d: %w", s.Position().Offset, err)
		}
		args = more
		if n > 0 {
			at += n
			if err := s.command(&h, args, int64(n)); err != nil {
				return err
			}
			continue
		}
		if s.late(&till) {
			return s.over(nil, len(buf)-at)
		}
		buf, at = room(buf, at, p.Need()), 0
		got, err := s.in.Read(buf[len(buf):cap(buf)])
		buf = buf[:len(buf)+got]
		s.read.Add(int64(got))
		if err != nil {
			return s.over(err, len(buf))
		}
	}
}

// command takes one command and moves past it, which Still must not see by halves.
func (s *session) command(h *history, args [][]byte, bytes int64) error {
	s.applying.Lock()
	defer s.applying.Unlock()
	return h.command(args, bytes)
}

// advance moves the position on by so many bytes.
func (s *session) advance(bytes int64, db int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.at.Offset += bytes
	s.at.DB = db
}

// room moves what is not used yet to the front of a buffer with room behind it.
func room(buf []byte, at, need int) []byte {
	rest := buf[at:]
	size := max(need, len(rest)+readBuffer/2)
	if size <= cap(buf) && cap(buf) <= max(size*4, readBuffer) {
		return buf[:copy(buf[:cap(buf)], rest)]
	}
	return append(make([]byte, 0, max(size, readBuffer)), rest...)
}

// over says why a stream ended.
func (s *session) over(err error, left int) error {
	if s.ending.Load() && (err == nil || errors.Is(err, os.ErrDeadlineExceeded)) {
		if left > 0 {
			s.o.Log.Warn("stopped replicating while a command was still arriving from the master; discarded that command", "bytes", left)
		}
		return errEnded
	}
	return fmt.Errorf("disconnected at offset %d: %w", s.Position().Offset, explainEOF(err))
}

// explainEOF describes an EOF from the master's connection. It returns other errors unchanged.
func explainEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return errtext.Reword(err, "the master closed the connection")
	}
	return err
}

// late tells whether a link that ends has waited long enough for its master to be
// silent.
func (s *session) late(till *time.Time) bool {
	if !s.ending.Load() {
		return false
	}
	if till.IsZero() {
		*till = time.Now().Add(patience)
	}
	if time.Now().After(*till) {
		s.o.Log.Warn("stopping replication before this node has caught up. The master's latest writes will be missing on this node", "offset", s.Position().Offset)
		return true
	}
	return false
}

// command takes one command, of so many bytes. The offset moves when it has had its
// effect, so that it is sent again if the link breaks before.
func (h *history) command(args [][]byte, bytes int64) error {
	h.queued += bytes
	if len(args) > 0 {
		if err := h.run(args); err != nil {
			return err
		}
	}
	if h.multi {
		return nil
	}
	h.passed(h.queued, h.db)
	h.queued = 0
	return nil
}

func (h *history) run(args [][]byte) error {
	switch word := string(upper(args[0])); {
	case len(args[0]) > 0 && args[0][0] == '#': // a note in a log: when it was
		return nil
	case word == "PING":
		return nil
	case word == "SELECT" && len(args) == 2:
		return h.turnTo(args[1])
	case word == "REPLCONF":
		if len(args) > 1 && string(upper(args[1])) == "GETACK" {
			return h.asked(len(args) > 2 && string(args[2]) == AckAfterFsync)
		}
		return nil
	case word == "MULTI":
		h.multi, h.queue = true, nil
		return nil
	case word == "EXEC":
		queue := h.queue
		h.multi, h.queue = false, nil
		if len(queue) == 0 {
			return nil
		}
		return h.apply(h.from, queue)
	case h.multi:
		if len(h.queue) == 0 {
			h.from = h.db
		}
		h.queue = append(h.queue, copyOf(args))
		return nil
	}
	return h.apply(h.db, [][][]byte{args})
}

func (h *history) turnTo(db []byte) error {
	n, err := strconv.Atoi(string(db))
	if err != nil {
		return fmt.Errorf("a SELECT command has the invalid database number %q", db)
	}
	if h.multi && len(h.queue) > 0 {
		h.queue = append(h.queue, copyOf([][]byte{[]byte("SELECT"), db}))
	}
	h.db = n
	return nil
}

func copyOf(args [][]byte) [][]byte {
	out := make([][]byte, len(args))
	for i, a := range args {
		out[i] = append([]byte(nil), a...)
	}
	return out
}

// upper is a short word in capitals.
func upper(word []byte) []byte {
	var room [16]byte
	out := room[:0]
	for _, c := range word[:min(len(word), len(room))] {
		if 'a' <= c && c <= 'z' {
			c -= 'a' - 'A'
		}
		out = append(out, c)
	}
	return out
}

// observerOffset is what an observer acknowledges, which keeps the master from timing it out.
// FAILOVER chooses a replica whose offset equals the master's. A master's offset starts at 0 and
// grows by whole commands, so it is never 1.
const observerOffset = "1"

// ack tells the master how far we are.
func (s *session) ack() error {
	if s.o.Observer {
		return s.say("REPLCONF", "ACK", observerOffset)
	}
	return s.say("REPLCONF", "ACK", strconv.FormatInt(s.Position().Offset, 10))
}

// AckAfterFsync is the argument of REPLCONF GETACK that also asks for an fsync. Redis ignores the argument.
const AckAfterFsync = "FSYNC"

// answerGetAck replies to REPLCONF GETACK. After an fsync, it adds the offset that is on disk, as Redis does.
func (s *session) answerGetAck(fsync bool) error {
	if !fsync || s.o.Fsync == nil || !s.o.Fsync() {
		return s.ack()
	}
	offset := strconv.FormatInt(s.Position().Offset, 10)
	return s.say("REPLCONF", "ACK", offset, "FACK", offset)
}

// acknowledge sends an acknowledgement at once, and then at growing intervals up to ackPeriod. After a
// diskless snapshot, a master sends no commands until it gets one, and it ignores one that comes too early.
func (s *session) acknowledge(over chan struct{}) {
	for wait := ackPeriod / 16; s.ack() == nil; wait = min(2*wait, ackPeriod) {
		select {
		case <-over:
			return
		case <-time.After(wait):
		}
	}
}
