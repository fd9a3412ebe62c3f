package server

import (
	"crypto/sha1"
	"encoding/hex"
	"io"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/internal/servertest"
)

// wireBench sends the same bytes over a socket again and again, with memory of
// its own that never grows, so that all that is allocated is the node's doing.
type wireBench struct {
	t       testing.TB
	c       *client
	request []byte
	reply   []byte
}

func newWireBench(t testing.TB, srv *Server, request, reply string) *wireBench {
	return &wireBench{t, dial(t, srv), []byte(request), make([]byte, len(reply))}
}

func (b *wireBench) once() {
	if _, err := b.c.Conn.Write(b.request); err != nil {
		b.t.Fatal(err)
	}
	if _, err := io.ReadFull(b.c.Conn, b.reply); err != nil {
		b.t.Fatal(err)
	}
}

const (
	setRequest = "*3\r\n$3\r\nSET\r\n$7\r\nkey:123\r\n$10\r\n0123456789\r\n"
	setReply   = "+OK\r\n"
	getRequest = "*2\r\n$3\r\nGET\r\n$7\r\nkey:123\r\n"
	getReply   = "$10\r\n0123456789\r\n"
)

func TestFrequentCommandsAllocateNothing(t *testing.T) {
	suite.Long(t)
	srv := start(t)
	srv.cron.stop() // it allocates now and then
	srv.cron = startIdleCron(srv)
	dial(t, srv).Do("SCRIPT LOAD " + strconv.Quote(unlockScript))
	unlock, unlocked := unlockRequest()
	for _, c := range []struct{ name, request, reply string }{
		{"SET", setRequest, setReply},
		{"GET", getRequest, getReply},
		{"pipeline", strings.Repeat(setRequest+getRequest, 16), strings.Repeat(setReply+getReply, 16)},
		{"script", unlock, unlocked},
	} {
		b := newWireBench(t, srv, c.request, c.reply)
		for range 100 {
			b.once() // histograms, buffers and pages are made at first use
		}
		if string(b.reply) != c.reply {
			t.Errorf("%s: %q", c.name, b.reply)
		}
		if servertest.UnderRace && c.name == "script" {
			continue // a sync.Pool drops some of what it is given under the race detector
		}
		if n := b.allocsPerRun(2000); n != 0 {
			t.Errorf("%s: %v allocations", c.name, n)
		}
	}
}

// allocsPerRun is like testing.AllocsPerRun, but does not set GOMAXPROCS to 1. That makes each round trip
// take about 10 ms, which is long enough for the node's periodic tasks to add an allocation to it.
func (b *wireBench) allocsPerRun(runs uint64) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range runs {
		b.once()
	}
	runtime.ReadMemStats(&after)
	return (after.Mallocs - before.Mallocs) / runs
}

// startIdleCron stands in for a cron that was stopped.
func startIdleCron(srv *Server) *cron {
	c := startCron(srv)
	c.paused.Store(true)
	return c
}

func benchmarkPipeline(b *testing.B, request, reply string) {
	const depth = 64
	w := newWireBench(b, start(b), strings.Repeat(request, depth), strings.Repeat(reply, depth))
	if request == getRequest {
		w.c.Expect("SET key:123 0123456789", "OK")
	}
	b.ReportAllocs()
	for i := 0; i < b.N; i += depth {
		w.once()
	}
}

func BenchmarkSetPipelined(b *testing.B) { benchmarkPipeline(b, setRequest, setReply) }
func BenchmarkGetPipelined(b *testing.B) { benchmarkPipeline(b, getRequest, getReply) }

const unlockScript = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end"

// BenchmarkUnlock takes and releases a lock, as clients do most with scripts.
func BenchmarkUnlock(b *testing.B) {
	const depth = 32
	request, reply := unlockRequest()
	w := newWireBench(b, start(b), strings.Repeat(request, depth), strings.Repeat(reply, depth))
	w.c.Do("SCRIPT LOAD " + strconv.Quote(unlockScript))
	b.ReportAllocs()
	for i := 0; i < b.N; i += depth {
		w.once()
	}
}

func unlockRequest() (request, reply string) {
	sum := sha1.Sum([]byte(unlockScript))
	return "*3\r\n$3\r\nSET\r\n$4\r\nlock\r\n$5\r\ntoken\r\n" +
		"*5\r\n$7\r\nEVALSHA\r\n$40\r\n" + hex.EncodeToString(sum[:]) + "\r\n$1\r\n1\r\n$4\r\nlock\r\n$5\r\ntoken\r\n", "+OK\r\n:1\r\n"
}
