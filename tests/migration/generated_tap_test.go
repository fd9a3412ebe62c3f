//go:build unix

package migration

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// tap is a TCP proxy that shows every command to a function before it forwards the command.
type tap struct {
	addr  string
	watch func(c *tappedConn, args []string)

	upstream    atomic.Pointer[string]
	unreachable atomic.Bool // new connections are closed

	mu    sync.Mutex // guards conns
	conns map[*tappedConn]bool
}

type tappedConn struct {
	client net.Conn
	closed atomic.Bool // no further command is forwarded
	isLink atomic.Bool // it has requested replication
	hold   atomic.Pointer[replyHold]
}

// replyHold calls wait when a number of further bytes have been sent to the client.
type replyHold struct {
	bytes int
	wait  func()
}

func startTap(t *testing.T, watch func(*tappedConn, []string)) *tap {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	p := &tap{addr: l.Addr().String(), watch: watch, conns: map[*tappedConn]bool{}}
	t.Cleanup(func() { l.Close(); p.cut() })
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			c := &tappedConn{client: client}
			p.mu.Lock()
			p.conns[c] = true
			p.mu.Unlock()
			go p.serve(c)
		}
	}()
	return p
}

func (p *tap) forwardTo(addr string) { p.upstream.Store(&addr) }

// serve returns when the server has processed every forwarded command.
func (p *tap) serve(c *tappedConn) {
	defer func() {
		c.client.Close()
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.conns, c)
	}()
	if p.unreachable.Load() {
		return
	}
	server, err := net.Dial("tcp", *p.upstream.Load())
	if err != nil {
		return
	}
	defer server.Close()
	go func() {
		p.forwardCommands(c, server)
		server.(*net.TCPConn).CloseWrite() //nolint:errcheck // the server may be gone
	}()
	c.forwardReplies(server)
}

func (p *tap) forwardCommands(c *tappedConn, server net.Conn) {
	in := bufio.NewReader(c.client)
	for {
		raw, args, err := readTappedCommand(in)
		if err != nil {
			return
		}
		if len(args) > 0 {
			if args[0] == "PSYNC" || args[0] == "SYNC" {
				c.isLink.Store(true)
			}
			p.watch(c, args)
		}
		if c.closed.Load() {
			return
		}
		if _, err := server.Write(raw); err != nil {
			return
		}
	}
}

// readTappedCommand returns no arguments for a line that does not start an array.
func readTappedCommand(in *bufio.Reader) (raw []byte, args []string, err error) {
	length := func(prefix string) int {
		var line []byte
		line, err = in.ReadBytes('\n')
		raw = append(raw, line...)
		digits, ok := bytes.CutPrefix(bytes.TrimSpace(line), []byte(prefix))
		if n, _ := strconv.Atoi(string(digits)); ok {
			return n
		}
		return 0
	}
	for range length("*") {
		arg := make([]byte, length("$")+2)
		if _, err := io.ReadFull(in, arg); err != nil {
			return nil, nil, err
		}
		raw, args = append(raw, arg...), append(args, string(arg[:len(arg)-2]))
	}
	if len(args) > 0 {
		args[0] = strings.ToUpper(args[0])
	}
	return raw, args, err
}

// forwardReplies reads until the server closes the connection, even if the client is gone.
func (c *tappedConn) forwardReplies(server net.Conn) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := server.Read(buffer)
		if err != nil {
			return
		}
		data := buffer[:n]
		if h := c.hold.Load(); h != nil && h.bytes >= n {
			h.bytes -= n
		} else if h != nil {
			c.hold.Store(nil)
			c.client.Write(data[:h.bytes]) //nolint:errcheck // see above
			data = data[h.bytes:]
			h.wait()
		}
		c.client.Write(data) //nolint:errcheck // see above
	}
}

func (c *tappedConn) cut() {
	c.closed.Store(true)
	c.client.Close()
}

// cut breaks all current connections.
func (p *tap) cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		c.cut()
	}
}

// idle reports whether only replication links are open.
func (p *tap) idle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		if !c.isLink.Load() {
			return false
		}
	}
	return true
}
