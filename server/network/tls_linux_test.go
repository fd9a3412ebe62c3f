package network

import (
	"crypto/tls"
	"strings"
	"testing"
)

func TestIdleTLSConnectionsHoldNoRecordBuffer(t *testing.T) {
	w := start(t, Options{Loops: 1})
	w.useTLS()
	large := strings.Repeat("x", 10000)
	slow, sock := w.dialHeld(&tls.Config{DynamicRecordSizingDisabled: true})
	slow.ping()
	slow.send("ECHO %s\r\n", large)
	_, err := sock.Conn.Write(sock.held.Next(5000))
	w.must(err)
	w.eventually("half a record holds a buffer", func() bool { return w.srv.TLSMemory() == tlsState+maxRecord })
	w.dial().ping() // must not overwrite that half
	slow.want("$10000", large)
	w.eventually("no buffer is held", func() bool { return w.srv.TLSMemory() == 2*tlsState })
}

func TestAParkedTLSConnectionKeepsOnlyItsUnreadPlaintext(t *testing.T) {
	w := start(t, Options{Loops: 1, Throttled: func() bool { return true }})
	w.useTLS()
	value := strings.Repeat("x", 4000)
	c, sock := w.dialHeld(&tls.Config{DynamicRecordSizingDisabled: true})
	c.ping()
	c.send("WAIT\r\nECHO %s\r\n", value)
	_, err := sock.held.WriteTo(sock.Conn)
	w.must(err)
	w.eventually("it parks without a record buffer", func() bool { return w.toy.waiting() == 1 && w.srv.TLSMemory() < tlsState+4000 })
	w.dial().ping()
	w.toy.release("now")
	c.want("$3", "now", "$4000", value)
}
