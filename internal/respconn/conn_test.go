package respconn

import (
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// pipe returns both ends of an unbuffered connection.
func pipe(t *testing.T) (client, server net.Conn) {
	client, server = net.Pipe()
	t.Cleanup(func() { client.Close(); server.Close() })
	return client, server
}

// serve replies to one command at a time, and closes conn after the last reply.
func serve(conn net.Conn, replies ...string) {
	defer conn.Close()
	dec := protocol.NewDecoder(conn)
	for _, reply := range replies {
		if _, err := dec.Read(); err != nil {
			return
		}
		io.WriteString(conn, reply+"\r\n") //nolint:errcheck // the client reports it
	}
}

func TestConnRemainsUsableAfterErrorReply(t *testing.T) {
	client, server := pipe(t)
	go serve(server, "-NOAUTH no", "+PONG")
	c := New(client)
	if r, err := c.Do("PING"); err != ReplyError("NOAUTH no") || r.Kind != protocol.ErrorKind {
		t.Errorf("first reply = %v, %v", r, err)
	}
	if r, err := c.Do("PING"); err != nil || string(r.Str) != "PONG" {
		t.Errorf("second reply = %v, %v", r, err)
	}
}

func TestAuthCommand(t *testing.T) {
	for credentials, want := range map[[2]string][]string{
		{"ann", ""}:   nil,
		{"", "pw"}:    {"AUTH", "pw"},
		{"ann", "pw"}: {"AUTH", "ann", "pw"},
	} {
		if got := AuthCommand(credentials[0], credentials[1]); !slices.Equal(got, want) {
			t.Errorf("AuthCommand(%q) = %q, want %q", credentials, got, want)
		}
	}
}

// pings exceeds the server's read buffer, so a client that does not read while it writes deadlocks.
const pings = 1000

var pingPipeline = []byte(strings.Repeat("*1\r\n$4\r\nPING\r\n", pings))

func TestPipelineReadsAllRepliesAndReturnsFirstError(t *testing.T) {
	client, server := pipe(t)
	go serve(server, append([]string{"+OK", "-first"}, slices.Repeat([]string{"-later"}, pings-2)...)...)
	handled := 0
	err := New(client).Pipeline(pingPipeline, pings, func(_ int, r protocol.Reply) error {
		handled++
		if r.Kind == protocol.ErrorKind {
			return ReplyError(r.Str)
		}
		return nil
	})
	if err != ReplyError("first") || handled != pings {
		t.Errorf("Pipeline = %v after %d replies", err, handled)
	}
}

func TestPipelineStopsWritingAfterMalformedReply(t *testing.T) {
	client, server := pipe(t)
	go io.WriteString(server, "HTTP/1.1 400\r\n") //nolint:errcheck // the client reports it
	if err := New(client).Pipeline(pingPipeline, pings, nil); !errors.Is(err, protocol.ErrReply) {
		t.Errorf("Pipeline = %v", err)
	}
}

func TestOnlyStallTimeoutAllowsSlowTransfer(t *testing.T) {
	const timeout, steps = 2 * time.Second, 10
	send := func(t *testing.T, open func(net.Conn) *Conn) (*Conn, error) {
		client, server := pipe(t)
		done := make(chan struct{})
		defer func() { <-done }()
		go func() {
			defer close(done)
			server.SetDeadline(time.Now().Add(time.Minute))
			for range steps {
				time.Sleep(timeout / 2)
				io.CopyN(io.Discard, server, writeStep) //nolint:errcheck // the client reports it
			}
		}()
		c := open(client)
		c.SetTimeout(timeout)
		return c, c.SendEncoded(make([]byte, steps*writeStep))
	}
	synctest.Test(t, func(t *testing.T) {
		if _, err := send(t, New); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("slow write with a fixed timeout: %v", err)
		}
		c, err := send(t, func(conn net.Conn) *Conn { return NewWithStallTimeout(conn, timeout) })
		if err != nil {
			t.Errorf("slow write with a stall timeout: %v", err)
		}
		start := time.Now()
		if _, err := c.Receive(); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(start) != timeout {
			t.Errorf("stalled read: %v after %s", err, time.Since(start))
		}
	})
}
