package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// redirectingCluster is a Redis Cluster whose slots belong to a:1. That node redirects a command that ends
// in "ASK" or "MOVED" to b:1, which requires ASKING in the first case.
type redirectingCluster struct {
	moved atomic.Bool // the slot map names b:1

	mu  sync.Mutex
	ran []string // node and command
}

func (r *redirectingCluster) dial(t *testing.T) *Client {
	c, err := Dial(t.Context(), "redis://a:1", WithDialer(func(_ context.Context, _, addr string) (net.Conn, error) {
		near, far := net.Pipe()
		go (&fakeServer{reply: r.session(addr[:1])}).serve(far, addr)
		return near, nil
	}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		time.Sleep(2 * time.Minute) // lets the transport's own goroutines time out
	})
	return c
}

// session returns the handler of one connection.
func (r *redirectingCluster) session(node string) func(net.Conn, string) string {
	var asking, multi, aborted bool
	var queued []string
	return func(_ net.Conn, command string) string {
		words := strings.Fields(command)
		name, last, asked := words[0], words[len(words)-1], asking
		asking = name == "ASKING" || asking && (multi && name != "EXEC" || name == "MULTI")
		switch {
		case name == "CLUSTER":
			owner := map[bool]string{false: "a", true: "b"}[r.moved.Load()]
			return "*1\r\n*3\r\n:0\r\n:16383\r\n*3\r\n+" + owner + "\r\n:1\r\n+id\r\n"
		case controlCommands[name], name == "ASKING":
			return ""
		case name == "MULTI":
			multi, aborted, queued = true, false, nil
			return ""
		case name == "EXEC" && aborted:
			multi = false
			return "-EXECABORT discarded\r\n"
		case name == "EXEC":
			multi = false
		case node == "a" && (last == "ASK" || last == "MOVED" || last == "LOOP"):
			aborted = multi
			return fmt.Sprintf("-%s %d b:1\r\n", strings.Replace(last, "LOOP", "MOVED", 1), Slot(words[1]))
		case last == "ASK" && !asked, last == "LOOP":
			aborted = multi
			return fmt.Sprintf("-MOVED %d a:1\r\n", Slot(words[1]))
		default:
			if queued = append(queued, node+" "+name+" "+words[1]); multi {
				return "+QUEUED\r\n"
			}
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.ran, queued = append(r.ran, queued...), nil
		return ""
	}
}

func (r *redirectingCluster) exec(t *testing.T, c *Client, pipeline string) (ran string, err error) {
	p := c.Pipeline()
	for command := range strings.SplitSeq(pipeline, ",") {
		p.Do(strings.Fields(command))
	}
	_, err = p.Exec(t.Context())
	r.mu.Lock()
	defer r.mu.Unlock()
	ran, r.ran = strings.Join(r.ran, ","), nil
	return ran, err
}

func TestRedirectsKeepPipelineOrder(t *testing.T) {
	for _, tc := range []struct {
		name, pipeline, ran string
		fails               bool
	}{
		{"no redirect", "DEL k,RPUSH k x", "a DEL k,a RPUSH k", false},
		{"moved slot", "DEL k MOVED,RPUSH k MOVED", "b DEL k,b RPUSH k", false},
		{"migrating slot", "DEL k,RPUSH k ASK,RPUSH k ASK", "a DEL k,b RPUSH k,b RPUSH k", false},
		{"migration ends", "DEL k ASK,RPUSH k MOVED", "b DEL k,b RPUSH k", false},
		{"other key of a migrating slot", "DEL {k}1 ASK,DEL {k}2", "a DEL {k}2,b DEL {k}1", false},
		{"other slot", "DEL k MOVED,DEL other", "a DEL other,b DEL k", false},
		{"command without keys", "DEL k MOVED,PUBLISH news x", "a PUBLISH news,b DEL k", false},
		{"node gains the slot", "DEL k MOVED,RPUSH k x", "a RPUSH k", true},
		{"migration is canceled", "DEL k ASK,RPUSH k x", "a RPUSH k", true},
		{"endless redirects", "DEL k LOOP,RPUSH k LOOP", "", true},
		{"moved transaction", "WATCH k MOVED,MULTI,DEL k MOVED,EXEC", "b WATCH k,b DEL k", false},
		{"migrating transaction", "MULTI,DEL k ASK,RPUSH k ASK,EXEC", "b DEL k,b RPUSH k", false},
		{"migration ends before a transaction", "DEL k ASK,MULTI,RPUSH k MOVED,EXEC", "b DEL k,b RPUSH k", false},
		{"overtaken by a transaction", "DEL k MOVED,MULTI,RPUSH k x,EXEC", "a RPUSH k", true},
		{"write before a transaction", "INCR k,MULTI,RPUSH k MOVED,EXEC", "a INCR k,b RPUSH k", false},
		{"write after WATCH", "WATCH k,INCR k,MULTI,RPUSH k MOVED,EXEC", "a WATCH k,a INCR k", true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := new(redirectingCluster)
				ran, err := r.exec(t, r.dial(t), tc.pipeline)
				if ran != tc.ran || (err != nil) != tc.fails || err != nil && !errors.Is(err, ErrUnavailable) {
					t.Errorf("ran %q and returned %v; want %q, and ErrUnavailable: %v", ran, err, tc.ran, tc.fails)
				}
			})
		})
	}
}

func TestPipelinesReloadTheSlotMapAfterMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(redirectingCluster)
		c := r.dial(t)
		r.moved.Store(true)
		r.exec(t, c, "DEL k MOVED")
		time.Sleep(time.Millisecond)
		if ran, err := r.exec(t, c, "DEL k"); ran != "b DEL k" || err != nil {
			t.Errorf("ran %q and returned %v; want the new owner", ran, err)
		}
	})
}

func TestPipelinesReachANodeThatAnnouncesNoHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeServer{reply: func(_ net.Conn, command string) string {
			if command == "CLUSTER SLOTS" {
				return "*1\r\n*3\r\n:0\r\n:16383\r\n*3\r\n$0\r\n\r\n:1\r\n+id\r\n"
			}
			return ""
		}}
		p := s.dial(t).Pipeline()
		p.Do("DEL", "k")
		_, err := p.Exec(t.Context())
		if _, nodes := s.take(); err != nil || !nodes["a:1"] {
			t.Errorf("got %v from %v, want success from the host in the URL", err, nodes)
		}
	})
}
