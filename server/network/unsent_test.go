package network

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
)

// stallingReply is more output than the sockets take from a client that does not read.
const stallingReply = 32 << 20

func (w *world) expectUnsent(closed int64, want int) {
	w.Helper()
	w.eventually("the connections close", func() bool { return w.toy.closed.Load() == closed })
	if got := w.toy.unsent.Load(); got != int64(want) {
		w.Errorf("%d bytes were reported as unsent, want %d", got, want)
	}
}

func TestWrittenReplyIsNotReportedAsUnsent(t *testing.T) {
	eachPath(t, func(w *world) {
		c := w.dial()
		c.send("TRACK 1\r\nFILL %d\r\n", stallingReply)
		c.want("$1", "t")
		c.Close()
		w.expectUnsent(1, 0)
	})
}

func TestReplyThatStaysInTheBufferIsReportedAsUnsent(t *testing.T) {
	eachPath(t, func(w *world) {
		c := w.dial()
		c.ping()
		w.srv.all()[0].Post(func(conn *Conn) {
			w.toy.run(conn.Session.(*toySession), [][]byte{[]byte("TRACK"), []byte("1")})
			conn.Out().Raw(make([]byte, stallingReply))
			w.toy.run(conn.Session.(*toySession), [][]byte{[]byte("TRACK"), []byte("2")})
		})
		c.want("$1", "t")
		w.srv.all()[0].Kill(nil)
		w.expectUnsent(1, len("$2\r\ntt\r\n"))
	})
}

// The connections share their loop's writer, so that most replies follow those of other clients.
func TestEachTrackedReplyIsEitherWrittenOrReported(t *testing.T) {
	eachPath(t, func(w *world) {
		const clients, reply = 32, "$1\r\nt\r\n"
		var all []*client
		for range clients {
			all = append(all, w.dial())
			all[len(all)-1].ping()
		}
		for _, c := range all {
			c.send("TRACK 1\r\nKILL\r\n")
		}
		missing := 0
		for _, c := range all {
			got, _ := io.ReadAll(c.r)
			missing += 1 - strings.Count(string(got), reply)
		}
		w.expectUnsent(clients, missing*len(reply))
	})
}

// trackAll writes tracked replies to the only connection, whose client does not read.
func (w *world) trackAll(stall, count, size int) *Conn {
	conn, written := w.srv.all()[0], make(chan struct{})
	conn.Post(func(conn *Conn) {
		defer close(written)
		conn.Out().RawOwned(make([]byte, stall))
		for range count {
			w.toy.run(conn.Session.(*toySession), [][]byte{[]byte("TRACK"), []byte(strconv.Itoa(size))})
		}
	})
	<-written
	return conn
}

func TestUnsentRepliesAreReportedAndChargedOnce(t *testing.T) {
	for name, c := range map[string]struct{ stall, count, size int }{
		"large":       {stallingReply, 8, 1 << 20},
		"medium":      {stallingReply, 1000, 8 << 10},
		"many":        {stallingReply, 5000, 1},
		"partly sent": {0, 1, stallingReply},
	} {
		t.Run(name, func(t *testing.T) {
			eachPath(t, func(w *world) {
				client := w.dial()
				client.ping()
				conn := w.trackAll(c.stall, c.count, c.size)
				if _, err := client.r.ReadByte(); err != nil {
					w.Fatal(err)
				}
				w.eventually("the output stalls", func() bool { return conn.OutputSize() > 0 })
				bytes := c.count * len(fmt.Sprintf("$%d\r\n%s\r\n", c.size, make([]byte, c.size)))
				if held := conn.OutputHeld() - c.stall; held < bytes || held > bytes*3/2+2*c.count*trackingCost {
					w.Errorf("%d bytes are charged for replies of %d bytes", held, bytes)
				}
				conn.Kill(nil)
				w.expectUnsent(1, bytes)
				if charged := w.srv.output.Load(); charged != 0 {
					w.Errorf("%d bytes are still charged", charged)
				}
			})
		})
	}
}

func TestLargeTrackedRepliesAreSentIntactAndNotReported(t *testing.T) {
	eachPath(t, func(w *world) {
		c := w.dial()
		for _, size := range []int{300, 60 << 10, 100 << 10, 3 << 20} {
			c.send("TRACK %d\r\nTRACK %[1]d\r\nPING\r\n", size)
			header, value := fmt.Sprint("$", size), strings.Repeat("t", size)
			c.want(header, value, header, value, "+PONG")
		}
		c.Close()
		w.expectUnsent(1, 0)
	})
}
