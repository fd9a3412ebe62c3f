package network

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
)

func TestOptionsAfterAValueFitIntoTheInputBuffer(t *testing.T) {
	for _, size := range []int{20_000, 200_000, 1_000_000} {
		var w protocol.Writer
		w.Command("SET", "key", strings.Repeat("v", size), "EX", "600", "NX")
		request := w.Drain()
		var p protocol.Parser
		p.Next(request[:ThrottledRead], nil, nil)
		c := Detached(1)
		c.Expect(p.Need())
		if got := c.inputCapacity(size / 3); got < len(request) {
			t.Errorf("a request of %d bytes gets a buffer of %d", len(request), got)
		}
	}
}

func TestConnectionsReleaseTheirBuffers(t *testing.T) {
	unreleased := func() int64 {
		runtime.GC()
		bufpool.Trim()
		s := bufpool.Read()
		return int64(s.InUse) + s.Leaked
	}
	before := unreleased()
	eachPath(t, func(w *world) {
		for i, last := range []string{"QUIT\r\n", "PANIC\r\n", "WAIT\r\n", "*1\r\n$90000\r\n", strings.Repeat("FILL 900000\r\n", 10)} {
			c := w.dial()
			value := strings.Repeat(fmt.Sprint(i), 5000+i*150_000)
			c.send("*2\r\n$4\r\nECHO\r\n$%d\r\n%s\r\n", len(value), value)
			c.want(fmt.Sprint("$", len(value)), value)
			c.Write([]byte(last + value[:5000])) // the server may close first
			c.Close()
			w.eventually("the connection closes", func() bool { return w.toy.closed.Load() == int64(i+1) })
		}
	})
	if n := unreleased() - before; n != 0 {
		t.Errorf("%d buffers were not released", n)
	}
}
