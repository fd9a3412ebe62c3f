package network

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// pingingToy exempts PING from the commit.
type pingingToy struct{ *toy }

func (t pingingToy) Serve(c *Conn, in []byte) int {
	if len(in) == 0 || strings.Contains(string(in), "PING") {
		c.SkipCommit()
	}
	return t.toy.Serve(c, in)
}

func TestStalledCommitHoldsOnlyDependentOutput(t *testing.T) {
	for name, write := range map[string]func(*client, *Conn){
		"reply":   func(c *client, _ *Conn) { c.send("ECHO a\r\n") },
		"message": func(_ *client, c *Conn) { c.Send([]byte("$1\r\na\r\n")) },
	} {
		t.Run(name, func(t *testing.T) {
			var calls atomic.Int32
			disk := make(chan struct{})
			defer close(disk)
			w := start(t, Options{Loops: 1, Limits: DefaultLimits(), Commit: func() {
				calls.Add(1)
				<-disk
			}})
			addrs, err := w.srv.Listen(Endpoint{Handler: pingingToy{w.toy}, Bind: []string{"127.0.0.1"}})
			w.must(err)
			w.addr = addrs[0]
			c := w.dial()
			c.ping()
			conn := w.only()
			finishCommit := func(n int32, held int64, meanwhile string) {
				w.eventually("a commit starts", func() bool { return calls.Load() == n })
				conn.Send([]byte(meanwhile))
				w.dial().ping()
				w.eventually("the output is held", func() bool { return conn.outSize.Load() == held })
				if w.srv.Responds(time.Millisecond) {
					t.Error("Responds ignores a stalled commit")
				}
				disk <- struct{}{}
			}
			write(c, conn)
			finishCommit(1, 11, ":1\r\n")
			finishCommit(2, 11, ":2\r\n")
			c.want("$1", "a", ":1")
			finishCommit(3, 8, ":3\r\n")
			disk <- struct{}{}
			c.want(":2", ":3")
			c.ping()
		})
	}
}
