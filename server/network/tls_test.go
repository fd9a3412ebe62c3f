package network

import (
	"bytes"
	"crypto/tls"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/handshake"
)

func (w *world) useTLS() {
	w.addr = w.listen(Endpoint{Bind: []string{"127.0.0.1"}, TLS: certificate(w.T)})[0]
	w.tlsAddr = w.addr
}

func (w *world) handshake(sock net.Conn, config *tls.Config) *client {
	w.Helper()
	config.InsecureSkipVerify = true
	encrypted := tls.Client(sock, config)
	c := w.wrap(encrypted)
	w.must(encrypted.Handshake())
	w.Cleanup(func() { _ = sock.Close() }) // runs first, so that close_notify cannot block
	return c
}

// heldConn sends its writes only when it reads.
type heldConn struct {
	net.Conn
	held bytes.Buffer
}

func (c *heldConn) Write(p []byte) (int, error) { return c.held.Write(p) }

func (c *heldConn) Read(p []byte) (int, error) {
	if _, err := c.held.WriteTo(c.Conn); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

func (w *world) dialHeld(config *tls.Config) (*client, *heldConn) {
	sock, err := net.Dial("tcp", w.addr)
	w.must(err)
	held := &heldConn{Conn: sock}
	return w.handshake(held, config), held
}

func TestTLSRecordsMayArriveInPieces(t *testing.T) {
	w := start(t, Options{Loops: 1})
	other := w.dial()
	w.useTLS()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		c, sock := w.dialHeld(&tls.Config{MaxVersion: version})
		c.ping()
		c.send("PI")
		c.send("NG\r\n")
		for sock.held.Len() > 0 {
			_, err := sock.Conn.Write(sock.held.Next(1))
			w.must(err)
			other.ping() // the only loop has read the byte
		}
		c.want("+PONG")
	}
	w.srv.Each(func(c *Conn) {
		if runtime.GOOS == "linux" && c.thread.index() != 0 { // only the connection's thread may call Loop
			t.Errorf("connection %d is not on the loop", c.ID())
		}
	})
}

func TestRequestsMayArriveWithTheEndOfTheHandshake(t *testing.T) {
	w := start(t, Options{})
	w.useTLS()
	for _, n := range []int{1, 1000} {
		c, _ := w.dialHeld(&tls.Config{})
		c.send("%s", strings.Repeat("PING\r\n", n))
		w.must(c.Conn.(*tls.Conn).CloseWrite())
		if got := c.wantClosed(); got != strings.Repeat("+PONG\r\n", n) {
			t.Errorf("%d requests got %d bytes", n, len(got))
		}
	}
}

func TestACorruptTLSRecordClosesTheConnection(t *testing.T) {
	w := start(t, Options{})
	w.useTLS()
	c, sock := w.dialHeld(&tls.Config{})
	c.ping()
	c.send("PING\r\n")
	sock.held.Bytes()[sock.held.Len()-1]++
	if _, err := c.r.ReadByte(); err == nil || !strings.Contains(err.Error(), "bad record MAC") {
		t.Errorf("got %v, want an alert", err)
	}
	w.eventually("it is closed", func() bool { return w.srv.Len() == 0 })
}

func TestOnePortServesPlainAndTLSClients(t *testing.T) {
	for _, goroutines := range []bool{false, true} {
		w := start(t, Options{Goroutines: goroutines})
		w.addr = w.listen(Endpoint{Bind: []string{"127.0.0.1"}, TLS: certificate(t), AllowPlain: true})[0]
		w.dial().ping()
		if w.only().Encrypted() {
			t.Error("a plain connection is reported as encrypted")
		}
		c, _ := w.dialHeld(&tls.Config{})
		c.ping()
		w.srv.SetLimits(Limits{Handshake: time.Millisecond})
		idle := w.dial()
		w.eventually("a silent client counts as plain", func() bool { return w.srv.Len() == 3 })
		idle.ping()
	}
}

func TestHandshakesCountTowardsMaxClients(t *testing.T) {
	w := start(t, Options{Limits: Limits{MaxClients: 1, Handshake: time.Hour}})
	plain := w.addr
	w.addr = w.listen(Endpoint{Bind: []string{"127.0.0.1"}, TLS: certificate(t)})[0]
	silent := w.dial()
	w.eventually("it is admitted", func() bool { return w.srv.Stats().Accepted == 1 })
	w.addr = plain
	if got := w.dial().wantClosed(); got != string(maxClientsReply) {
		t.Errorf("the second client got %q", got)
	}
	w.must(w.srv.Close(t.Context()))
	silent.wantClosed()
}

func TestCloseNotifyEndsABlockedClient(t *testing.T) {
	w := start(t, Options{})
	w.useTLS()
	later := w.dial()
	later.send("WAIT\r\n")
	w.eventually("it parks", func() bool { return w.toy.waiting() == 1 })
	later.send("PING\r\n")
	together, _ := w.dialHeld(&tls.Config{})
	together.send("WAIT\r\n")
	for _, c := range []*client{later, together} {
		w.must(c.Conn.(*tls.Conn).CloseWrite())
		c.wantClosed()
	}
}

func TestSilentAndStalledClientsDoNotBlockAHandshake(t *testing.T) {
	const silent, stalled = 2 * handshake.Places, 2 * handshake.Places
	w := start(t, Options{Limits: Limits{Handshake: time.Hour}})
	w.addr = w.listen(Endpoint{Bind: []string{"127.0.0.1"}, TLS: certificate(t)})[0]
	var clients []*client
	for i := range silent + stalled {
		clients = append(clients, w.dial())
		if i >= silent {
			clients[i].send("\x16") // the first byte of a handshake
		}
	}
	w.eventually("sockets wait at the gate", func() bool {
		return w.srv.Stats().Accepted == silent+stalled && handshake.ReadStats().Waiting > 0
	})

	c, _ := w.dialHeld(&tls.Config{})
	c.ping()

	for _, c := range clients {
		c.Close()
	}
	w.eventually("only its memory remains", func() bool { return w.srv.TLSMemory() < 2*tlsState })
}
