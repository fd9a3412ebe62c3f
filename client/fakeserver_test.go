package client

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// fakeServer is a mockCluster that records data commands, and lets a test choose their replies.
type fakeServer struct {
	standalone bool
	// reply returns the reply to a command, or "" for the default.
	reply func(conn net.Conn, command string) string

	mu       sync.Mutex
	commands []string
	nodes    map[string]bool // the addresses that received the commands
}

func (s *fakeServer) dial(t *testing.T, opts ...Option) *Client {
	t.Helper()
	c, err := Dial(t.Context(), "redis://a:1", append(opts, WithDialer(func(_ context.Context, _, addr string) (net.Conn, error) {
		near, far := net.Pipe()
		go s.serve(far, addr)
		return near, nil
	}))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		time.Sleep(2 * time.Minute) // lets the transport's own goroutines time out
	})
	time.Sleep(time.Second) // lets the router check all nodes
	s.take()
	return c
}

var controlCommands = set("HELLO CLIENT CLUSTER COMMAND TIME PING INFO READONLY")

func (s *fakeServer) serve(conn net.Conn, addr string) {
	defer conn.Close()
	for in := protocol.NewDecoder(conn); ; {
		command, err := in.Read()
		if err != nil {
			return
		}
		var words []string
		for _, e := range command.Elems {
			words = append(words, string(e.Str))
		}
		io.WriteString(conn, s.handle(conn, addr, words))
	}
}

func (s *fakeServer) handle(conn net.Conn, addr string, words []string) string {
	line := strings.Join(words, " ")
	if !controlCommands[words[0]] {
		s.mu.Lock()
		if s.nodes == nil {
			s.nodes = map[string]bool{}
		}
		s.commands, s.nodes[addr] = append(s.commands, line), true
		s.mu.Unlock()
	}
	if s.reply != nil {
		if reply := s.reply(conn, line); reply != "" {
			return reply
		}
	}
	switch {
	case words[0] == "CLUSTER" && s.standalone:
		return "-ERR This instance has cluster support disabled\r\n"
	case words[0] == "COMMAND":
		return fmt.Sprintf("*%d\r\n", len(family)) + strings.Repeat("*0\r\n", len(family))
	case words[0] == "MGET":
		return string(wire(words[1:]...))
	case words[0] == "MLEASE":
		return fmt.Sprintf("*%d\r\n", len(words)-2) + strings.Repeat("*5\r\n+hit\r\n+v\r\n_\r\n:-1\r\n:-1\r\n", len(words)-2)
	case words[0] == "LEASE":
		return "*5\r\n+hit\r\n+v\r\n_\r\n:-1\r\n:-1\r\n"
	}
	return new(mockCluster).reply(words[0])
}

// take returns and forgets the recorded commands and nodes.
func (s *fakeServer) take() (commands []string, nodes map[string]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	commands, nodes, s.commands, s.nodes = s.commands, s.nodes, nil, nil
	return commands, nodes
}
