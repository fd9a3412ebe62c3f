package session_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/store"
)

// longValue is n bytes in which no two kilobytes are the same.
func longValue(n int, seed byte) string {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{seed}).Read(b) //nolint:errcheck // it never fails
	return string(b)
}

// encode is commands as a client sends them.
func encode(commands ...[]string) []byte {
	var w protocol.Writer
	for _, words := range commands {
		w.Command(words...)
	}
	return w.Drain()
}

// awaitHeld waits until the buffers of all clients hold from least to most bytes.
func awaitHeld(t *testing.T, srv *Server, least, most int64) {
	t.Helper()
	for end := time.Now().Add(servertest.SureToCome); ; time.Sleep(time.Millisecond) {
		held := srv.HeldByClients.Load()
		if least <= held && held <= most {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("clients hold %d bytes, want %d to %d", held, least, most)
		}
	}
}

const fewBytes = 300 << 10

func TestLongArgumentsHoweverTheyArrive(t *testing.T) {
	a, b := longValue(store.LongString, 1), longValue(2*store.LongString+77, 2)
	pipeline := encode(
		[]string{"SET", "short", "1"},
		[]string{"SET", "a", a, "EX", "1000"},
		[]string{"MSET", "b", b, "c", "between", "d", a},
		[]string{"SETNX", "a", b},
		[]string{"APPEND", "d", "end"},
		[]string{"HSET", "h", "f", b},
		[]string{"SET", a, b},
		[]string{"EXISTS", a},
		[]string{"MULTI"}, []string{"SET", "e", b}, []string{"SETRANGE", "e", "0", "x"}, []string{"EXEC"},
		[]string{"MULTI"}, []string{"SET", "never", b}, []string{"DISCARD"},
		[]string{"EVAL", "redis.call('set', KEYS[1], ARGV[1]) return #ARGV[1]", "1", "f", a},
		[]string{"BLPOP", b, "0.001"},
		[]string{"GET", a, "too many"},
		[]string{"NOSUCH", strings.Repeat("n", store.LongString)},
	)
	for seed := range uint64(suite.Generated(2, 20)) {
		srv := start(t, "--maxmemory", "4gb")
		c, r := dial(t, srv), rand.New(rand.NewPCG(seed, 0))
		for rest := pipeline; len(rest) > 0; {
			n := len(rest)
			if i := bytes.Index(rest, []byte("\r\n$")); seed > 0 && i >= 0 { // cuts fall in and around the headers
				n = min(n, max(1, i-4+r.IntN(20)))
				time.Sleep(200 * time.Microsecond)
			}
			c.Write(rest[:n])
			rest = rest[n:]
		}
		c.AwaitReplies("OK", "OK", "OK", "(integer) 0", fmt.Sprint("(integer) ", len(a)+3), "(integer) 1", "OK", "(integer) 1",
			"OK", "QUEUED", "QUEUED", fmt.Sprint("1) OK\n2) (integer) ", len(b)), "OK", "QUEUED", "OK",
			fmt.Sprint("(integer) ", len(a)), "(nil)", "ERR wrong number of arguments for 'get' command",
			"ERR unknown command 'NOSUCH', with args beginning with: '"+strings.Repeat("n", 128)+"' ")
		c.Send("GET a", "GET b", "GET c", "GET d", "HGET h f", "GET e", "GET f", "EXISTS never", "PERSIST a")
		c.AwaitReplies(a, b, "between", a+"end", b, "x"+b[1:], a, "(integer) 0", "(integer) 1")
		c.Write(encode([]string{"GET", a}, []string{"ECHO", a}))
		c.AwaitReplies(b, a)
		c.Expect("FLUSHALL", "OK")
		awaitHeld(t, srv, 0, fewBytes)
		if m := srv.Keyspace.Memory(); m.Large != 0 || m.Pinned != 0 {
			t.Errorf("seed %d: left over: %+v", seed, m)
		}
	}
}

func TestALongWriteWaitsForAPause(t *testing.T) {
	srv := start(t)
	c, admin, value := dial(t, srv), dial(t, srv), longValue(store.LongString, 3)
	admin.Expect("CLIENT PAUSE 100000 WRITE", "OK")
	c.Write(encode([]string{"SET", "k", value}, []string{"GET", "k"}))
	for srv.Sessions().BlockedClients() == 0 {
		time.Sleep(time.Millisecond)
	}
	admin.Expect("EXISTS k", "(integer) 0", "CLIENT UNPAUSE", "OK")
	c.AwaitReplies("OK", value)
}

func TestALongStringIsNotCopied(t *testing.T) {
	const size = 16 << 20
	c := dial(t, start(t, "--maxmemory", "4gb"))
	text := encode([]string{"SET", "k", longValue(size, 4)})
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	c.Write(text)
	c.AwaitReplies("OK")
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; n > size/8 {
		t.Errorf("%d bytes of Go's heap for a string of %d", n, size)
	}
}

func TestLongArgumentsAreChargedToTheirClient(t *testing.T) {
	const sent = 4 << 20
	srv := start(t, "--maxmemory", "4gb")
	c := dial(t, srv)
	c.Write([]byte("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100000000\r\n"))
	c.Write(make([]byte, sent))
	awaitHeld(t, srv, sent, sent+2*fewBytes)
	c.Conn.Close()
	awaitHeld(t, srv, 0, fewBytes)
}

// What will be refused takes no memory: the clients here may hold less than they send.
func TestLongArgumentsOfRefusedCommandsTakeNoMemory(t *testing.T) {
	srv := start(t, "--maxmemory", "4gb", "--maxmemory-policy", "noeviction", "--maxmemory-clients", "1mb", "--client-query-buffer-limit", "1mb")
	c, admin, value := dial(t, srv), dial(t, srv), longValue(4<<20, 5)
	admin.Expect("ACL SETUSER some on nopass +set +ping +multi +exec ~mine:* %R~read:*", "OK")
	c.Expect("AUTH some any", "OK")
	c.Write(encode([]string{"SET", "other", value}, []string{"SET", "read:1", value}, []string{"MULTI"}, []string{"APPEND", "mine:1", value}, []string{"EXEC"}))
	c.AwaitReplies("NOPERM No permissions to access a key", "NOPERM No permissions to access a key",
		"OK", "NOPERM User some has no permissions to run the 'append' command", protocol.ErrExecAbort.Error())

	// Rights that come too late do not have the command run without its value.
	text := encode([]string{"SET", "other", value})
	c.Write(text[:len(text)/2])
	for srv.Network.Stats().BytesIn < uint64(3*len(value)+len(text)/2) {
		time.Sleep(time.Millisecond)
	}
	admin.Expect("ACL SETUSER some ~*", "OK")
	c.Write(text[len(text)/2:])
	c.AwaitReplies("NOPERM User some has no permissions to run the 'set' command")

	admin.Expect("SETRANGE big 40000000 x", "(integer) 40000001", "CONFIG SET maxmemory 32mb", "OK")
	c.Write(encode([]string{"SET", "other", value}, []string{"PING"}))
	c.AwaitReplies(srv.Keyspace.FullError().Error(), "PONG")
	admin.Expect("EXISTS other", "(integer) 0")
}
