package network

import (
	"context"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// closeInBackground starts Close, and returns a function that waits for it to succeed.
func (w *world) closeInBackground() (wait func()) {
	closed := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		closed <- w.srv.Close(ctx)
	}()
	return func() { w.must(<-closed) }
}

func TestCloseDeliversRepliesToAClientThatStillSends(t *testing.T) {
	const size = 1 << 20
	eachPath(t, func(w *world) {
		c := w.dial()
		c.send("FILL %d\r\nECHO ", size)
		w.eventually("the command is served", func() bool { return w.toy.served.Load() == 1 })
		defer w.closeInBackground()()
		defer c.Close()
		for received, buf := 0, make([]byte, 32<<10); received < size; time.Sleep(time.Millisecond) {
			c.push("x")
			n, err := io.ReadFull(c.Conn, buf)
			if received += n; err != nil {
				w.Fatalf("after %d of %d bytes: %v", received, size, err)
			}
		}
	})
}

func TestCloseEndsAPipelineThatNeverPauses(t *testing.T) {
	suite.Long(t)
	eachPath(t, func(w *world) {
		c := w.dial()
		c.send("%s", strings.Repeat("KEEP\r\n", 10))
		w.eventually("it parks", func() bool { return w.toy.waiting() == 1 })
		var sender sync.WaitGroup
		sender.Go(func() {
			for ; w.toy.closed.Load() == 0; time.Sleep(time.Millisecond) {
				if w.toy.release("job") > 0 {
					c.push("KEEP\r\n")
				}
			}
		})
		defer w.closeInBackground()()
		received := strings.Count(c.wantClosed(), "job")
		c.Close()
		sender.Wait()
		if served := int(w.toy.served.Load()); received != served {
			w.Errorf("%d commands ran, and the client received %d replies", served, received)
		}
	})
}
