package network

import (
	"strings"
	"testing"
)

func TestReceivedCommandsRunAfterTheClientHasClosed(t *testing.T) {
	const commands = 10
	eachPath(t, func(w *world) {
		c := w.dial()
		c.send("%s", strings.Repeat("KEEP\r\n", commands))
		c.Conn.Close()
		for range commands {
			w.eventually("the next command runs", func() bool { return w.toy.waiting() == 1 })
			w.toy.release("unread")
		}
		w.eventually("the connection is closed", func() bool { return w.toy.closed.Load() == 1 })
	})
}
