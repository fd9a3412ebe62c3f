package network

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// receivers returns connections of a server without threads.
func receivers(n int) (s *Server, conns []*Conn) {
	s = &Server{charge: func(int64) {}, messages: messageMemory{large: map[messageID]int{}}}
	s.limits.Store(new(Limits))
	for range n {
		conns = append(conns, &Conn{srv: s, out: new(protocol.Writer)})
	}
	return s, conns
}

func writeMail(b *mailbox) {
	for _, m := range b.take(nil) {
		if m.kind == send {
			m.delivery.write(m.conn)
		} else {
			m.conn.out.Raw(m.bytes)
		}
	}
}

func TestReceiversShareTheMemoryOfMessages(t *testing.T) {
	const total = 200_000
	for _, size := range []int{50, 2000, total} {
		s, conns := receivers(50)
		var mail [2]mailbox
		for range total / size {
			b := make([]byte, size)
			for i, c := range conns {
				mail[i%2].putSend(c, nil, b)
			}
		}
		writeMail(&mail[0])
		writeMail(&mail[1])
		held := int(s.output.Load())
		for _, c := range conns {
			held += c.out.Cap()
		}
		if held < total || held > 3*total {
			t.Errorf("%d bytes in messages of %d take %d bytes", total, size, held)
		}
	}
}

func TestSharedMessagesKeepTheirOrderAndAreReleased(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	s, conns := receivers(5)
	var mail mailbox
	want := make([][]byte, len(conns))
	for n := range 3000 {
		b := bytes.Repeat(fmt.Append(nil, n, " "), 1<<random.IntN(12)/2)
		for i, c := range conns {
			switch random.IntN(30) {
			case 0:
				continue
			case 1:
				mail.put(message{conn: c, kind: call, bytes: b})
			case 2:
				writeMail(&mail)
				mail.putSend(c, b[:len(b)/2], b[len(b)/2:])
			default:
				mail.putSend(c, nil, b)
			}
			want[i] = append(want[i], b...)
		}
	}
	writeMail(&mail)
	mail.putSend(conns[0], []byte("dropped"), make([]byte, largeMessage))
	mail.close()
	for i, c := range conns {
		if !bytes.Equal(c.out.Drain(), want[i]) {
			t.Errorf("connection %d received other bytes", i)
		}
	}
	if held := s.output.Load() + s.messages.pinned.Load(); held != 0 {
		t.Errorf("%d bytes are still charged", held)
	}
}

func fullLimits() Limits {
	l := DefaultLimits()
	l.BufferTotal, l.MemoryFull, l.MayClose = 64<<10, func() bool { return true }, func(*Conn) bool { return true }
	return l
}

func TestFullServerClosesStalledClients(t *testing.T) {
	for request, want := range map[string]error{
		"FILL 16000000\r\n": ErrOutputLimit,
		"*2\r\n$4\r\nECHO\r\n$200000\r\n" + strings.Repeat("x", 100_000): ErrInputTotal,
	} {
		t.Run(want.Error(), func(t *testing.T) {
			eachPathWith(t, fullLimits(), func(w *world) {
				idle := w.dial()
				idle.ping()
				w.dial().send("%s", request)
				w.dial().send("%s", request)
				w.eventually("one is closed", func() bool {
					w.late.Add(int64(time.Second))
					w.srv.sweep()
					return w.toy.closed.Load() > 0
				})
				if err := w.toy.reason(); !errors.Is(err, want) {
					t.Errorf("closed for %v", err)
				}
				idle.ping()
			})
		})
	}
}

func TestStalledClientsStayBelowTheOverflowLimit(t *testing.T) {
	limits := fullLimits()
	limits.OverflowTotal = 1 << 20
	eachPathWith(t, limits, func(w *world) {
		for range 3 {
			w.dial().send("*2\r\n$4\r\nECHO\r\n$200000\r\n%s", strings.Repeat("x", 100_000))
		}
		w.eventually("the requests are buffered", func() bool { return w.srv.partial.Load() >= 300_000 })
		w.srv.sweep()
		for _, c := range w.srv.all() {
			if c.abandoned(w.srv.nowMs() + time.Hour.Milliseconds()) {
				t.Error("a stalled client would be closed")
			}
		}
	})
}

func TestCongestionEndsWhenTheSubscriberLeaves(t *testing.T) {
	eachPathWith(t, fullLimits(), func(w *world) {
		w.dial().ping()
		subscriber := w.only()
		subscriber.SetReceivesPushes(true)
		message := make([]byte, 1<<20)
		w.eventually("publishers wait", func() bool {
			subscriber.Send(message)
			return w.srv.Congested()
		})
		subscriber.Kill(nil)
		w.eventually("the messages are freed", func() bool { return w.srv.output.Load() == 0 && !w.srv.Congested() })
	})
}

func TestAReceiverMayReadOneLargeReply(t *testing.T) {
	limits := fullLimits()
	limits.CloseStalled = func() bool { return true }
	frozen := time.Now() // so that the client never counts as stalled
	w := start(t, Options{Limits: limits, Now: func() time.Time { return frozen }})
	c := w.dial()
	c.ping()
	receiver := w.only()
	receiver.SetReceivesPushes(true)
	c.send("FILL 16000000\r\n")
	w.eventually("the reply is buffered", func() bool { return w.srv.output.Load() > 0 })
	receiver.Send([]byte("+pushed\r\n"))
	c.want("$16000000", strings.Repeat("x", 16000000), "+pushed")
}

func TestADetachedConnectionHoldsNoBuffers(t *testing.T) {
	c := Detached(1)
	if c.Send([]byte("dropped")); c.MemoryUse() != int(connSize) || c.OutputPressed() || c.AdmitInput(1<<20) != nil {
		t.Errorf("it uses %d bytes, or has to wait", c.MemoryUse())
	}
}
