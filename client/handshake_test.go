package client

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// mockCluster serves in-memory connections. Its slot map always names a:1 as the leader, and b:1 and c:1 as followers.
type mockCluster struct {
	fault  atomic.Pointer[leaderFault]
	failed atomic.Bool  // the slot map reports the leader as failed
	writes atomic.Int64 // INCR commands that any node received
	direct atomic.Int64 // INCR commands that the leader received
	conns  atomic.Int64 // open connections

	// override may delay a command, and replaces its reply unless it returns "". It may be nil.
	override func(command []protocol.Reply) string
}

// leaderFault makes the leader hang, or close the connection, when it receives a command.
type leaderFault struct {
	command string // empty for all commands
	closes  bool
}

func (m *mockCluster) dial(t *testing.T, hosts string, opts ...Option) *Client {
	t.Helper()
	c, err := Dial(t.Context(), "redis://"+hosts, append(opts, WithDialer(func(_ context.Context, _, addr string) (net.Conn, error) {
		near, far := net.Pipe()
		go m.serve(far, addr == "a:1")
		return near, nil
	}))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		time.Sleep(2 * time.Minute) // lets the transport's own goroutines time out
	})
	return c
}

func (m *mockCluster) serve(conn net.Conn, leader bool) {
	m.conns.Add(1)
	defer m.conns.Add(-1)
	defer conn.Close()
	// The buffer stands in for a socket's, so that a client can write a long pipeline before it reads.
	for in := protocol.NewDecoder(bufio.NewReaderSize(conn, 128<<10)); ; {
		command, err := in.Read()
		if err != nil {
			return
		}
		name := string(command.Elems[0].Str)
		if name == "INCR" {
			if m.writes.Add(1); leader {
				m.direct.Add(1)
			}
		}
		if f := m.fault.Load(); leader && f != nil && strings.HasPrefix(name, f.command) {
			if !f.closes {
				io.Copy(io.Discard, conn)
			}
			return
		}
		reply := ""
		if m.override != nil {
			reply = m.override(command.Elems)
		}
		io.WriteString(conn, cmp.Or(reply, m.reply(name)))
	}
}

func (m *mockCluster) reply(command string) string {
	switch command {
	case "HELLO":
		return "%2\r\n+proto\r\n:3\r\n+version\r\n+7.0.0\r\n"
	case "CLUSTER":
		const node = "*4\r\n+%s\r\n:1\r\n+id\r\n%%1\r\n+health\r\n+%s\r\n"
		health := "online"
		if m.failed.Load() {
			health = "failed"
		}
		return fmt.Sprintf("*1\r\n*5\r\n:0\r\n:16383\r\n"+node+node+node, "a", health, "b", "online", "c", "online")
	case "PING":
		return "+PONG\r\n"
	case "UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE": // rueidis sends these when it returns a connection to its pool
		return fmt.Sprintf(">3\r\n+%s\r\n_\r\n:0\r\n", strings.ToLower(command))
	case "TIME":
		return string(wire(fmt.Sprint(time.Now().Unix()), "0"))
	case "COMMAND", "EXEC":
		return "*0\r\n"
	}
	return "+OK\r\n"
}

func incr(ctx context.Context, c *Client) error {
	_, err := c.Do(ctx, "INCR", "k")
	return err
}

// forEachWrite runs test in virtual time for each way to send one INCR.
func forEachWrite(t *testing.T, prefix string, test func(*testing.T, *mockCluster, func(*Client) error)) {
	for name, send := range map[string]func(context.Context, *Client) error{
		"command": incr,
		"pipeline": func(ctx context.Context, c *Client) error {
			p := c.Pipeline()
			p.Do("INCR", "k")
			_, err := p.Exec(ctx)
			return err
		},
		"transaction": func(ctx context.Context, c *Client) error {
			return c.Tx(ctx, nil, func(tx *Tx) error { tx.Queue("INCR", "k"); return nil })
		},
	} {
		t.Run(prefix+name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test(t, new(mockCluster), func(c *Client) error { return send(limitedTo(t, time.Hour), c) })
			})
		})
	}
}

// dialIdle returns a client that considers the leader healthy, but has no connection for requests to it.
func (m *mockCluster) dialIdle(t *testing.T) *Client {
	c := m.dial(t, "b:1")
	c.link.Load().router.Load().table.Load().rangeOf("k").replicas[0].disconnect()
	time.Sleep(time.Millisecond)
	return c
}

func TestNewClientAvoidsHungLeaderOfStaleSlotMap(t *testing.T) {
	for _, hosts := range []string{"a:1,b:1", "balancer:1"} {
		forEachWrite(t, hosts+"/", func(t *testing.T, m *mockCluster, send func(*Client) error) {
			m.fault.Store(&leaderFault{})
			time.AfterFunc(time.Second, func() { m.failed.Store(true) })
			began := time.Now()
			err := send(m.dial(t, hosts, WithTimeouts(time.Minute, time.Minute)))
			if took := time.Since(began); err != nil || took >= silentAfter {
				t.Errorf("got %v after %v, want success within %v", err, took, silentAfter)
			}
			expectCount(t, "writes", &m.writes, 1)
		})
	}
}

func TestFirstWriteGoesToHealthyLeader(t *testing.T) {
	forEachWrite(t, "", func(t *testing.T, m *mockCluster, send func(*Client) error) {
		began := time.Now()
		if err := send(m.dial(t, "b:1")); err != nil || time.Since(began) > 0 {
			t.Errorf("got %v after %v, want immediate success", err, time.Since(began))
		}
		expectCount(t, "writes on the leader", &m.direct, 1)
	})
}

func TestWritesBehindFailedHandshakeMoveToAnotherNode(t *testing.T) {
	for name, fault := range map[string]leaderFault{
		"hung": {}, "reported failed": {}, "closed": {closes: true},
		"hung after HELLO": {command: "CLIENT"}, "closed after HELLO": {"CLIENT", true},
	} {
		forEachWrite(t, name+"/", func(t *testing.T, m *mockCluster, send func(*Client) error) {
			c := m.dialIdle(t)
			m.fault.Store(&fault)
			m.failed.Store(name == "reported failed")
			var callers sync.WaitGroup
			for range 3 {
				callers.Go(func() {
					if err := send(c); err != nil {
						t.Error(err)
					}
				})
			}
			callers.Wait()
			expectCount(t, "writes", &m.writes, 3)
		})
	}
}

func TestSentWriteStaysAmbiguous(t *testing.T) {
	for name, closes := range map[string]bool{"hung/": false, "closed/": true} {
		forEachWrite(t, name, func(t *testing.T, m *mockCluster, send func(*Client) error) {
			m.fault.Store(&leaderFault{"INCR", closes})
			if err := send(m.dialIdle(t)); !errors.Is(err, ErrAmbiguous) {
				t.Errorf("got %v, want ErrAmbiguous", err)
			}
			expectCount(t, "writes", &m.writes, 1)
		})
	}
}

func TestCanceledWriteIsAmbiguousOnlyAfterHandshake(t *testing.T) {
	for command, want := range map[string]error{"HELLO": ErrUnavailable, "INCR": ErrAmbiguous} {
		synctest.Test(t, func(t *testing.T) {
			m := new(mockCluster)
			c := m.dialIdle(t)
			m.fault.Store(&leaderFault{command: command})
			ctx, cancel := context.WithCancel(limitedTo(t, time.Hour))
			time.AfterFunc(callerTime, cancel)
			if err := incr(ctx, c); !errors.Is(err, want) || !errors.Is(err, context.Canceled) {
				t.Errorf("hung in %s: got %v, want %v and context.Canceled", command, err, want)
			}
		})
	}
}

func TestHandshakeTimeoutIsNotRetriedWithoutAnotherNode(t *testing.T) {
	forEachWrite(t, "", func(t *testing.T, m *mockCluster, send func(*Client) error) {
		c := m.dial(t, "a:1", WithRouting(Single))
		m.fault.Store(&leaderFault{})
		time.Sleep(time.Minute) // keepalives close the connections
		began := time.Now()
		if err := send(c); !errors.Is(err, ErrUnavailable) || time.Since(began) > c.opts.dialTimeout {
			t.Errorf("got %v after %v, want ErrUnavailable within the dial timeout", err, time.Since(began))
		}
		if _, err := c.Get(t.Context(), "k"); !errors.Is(err, ErrTimeout) {
			t.Errorf("a read got %v, want ErrTimeout", err)
		}
	})
}

func TestWriteWithoutCredentialsIsNotAmbiguous(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, expired := time.Now(), errors.New("the token has expired")
		c := new(mockCluster).dial(t, "a:1", WithRouting(Single), WithCredentials(func(context.Context) (user, password string, err error) {
			if time.Since(began) > 0 {
				err = expired
			}
			return "", "", err
		}))
		time.Sleep(time.Millisecond)
		if _, err := c.Do(t.Context(), "BLPOP", "k", 0); !errors.Is(err, ErrUnavailable) || !errors.Is(err, expired) {
			t.Errorf("got %v, want ErrUnavailable and the provider's error", err)
		}
	})
}
