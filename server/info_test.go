package server

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/internal/session"
)

func TestThePeakOfMemoryOnlyRises(t *testing.T) {
	var s samples
	for _, n := range []int64{5, 9, 3} {
		s.peak(n)
	}
	if got := s.peakBytes.Load(); got != 9 {
		t.Errorf("peak %d, want 9", got)
	}
}

func TestWhatDebugDoesCountsAsDebug(t *testing.T) {
	srv := start(t, "--enable-debug-command", "yes")
	c := dial(t, srv)
	c.Expect("DEBUG SLEEP 0", "OK", "DEBUG STRINGMATCH-TEST", "OK", "DEBUG ERROR 'X y'", "X y")
	text := c.Text("INFO commandstats")
	if !strings.Contains(text, "cmdstat_debug:calls=3,") || strings.Contains(text, "debug|") {
		t.Errorf("INFO commandstats: %s", text)
	}
}

func TestExpiredFieldsAreCounted(t *testing.T) {
	srv := start(t)
	c := dial(t, srv)
	c.Expect("HSET h a 1 b 2", "(integer) 2")
	c.Do("HPEXPIRE h 1 FIELDS 1 a")
	servertest.Eventually(t, "a field has expired", func() bool { return c.Info("expired_subkeys") == "1" })
}

func TestAHashWhoseFieldsHaveAllExpiredIsAbsent(t *testing.T) {
	for _, fields := range []int{2, 2000} {
		srv := start(t, "--enable-debug-command", "yes")
		c := dial(t, srv)
		c.Expect("DEBUG SET-ACTIVE-EXPIRE 0", "OK")
		for _, key := range []string{"a", "b", "c"} {
			line := "HSETEX " + key + " PX 100 FIELDS " + strconv.Itoa(fields)
			for i := range fields {
				line += fmt.Sprintf(" %d v", i)
			}
			c.Expect(line, "(integer) 1")
		}
		c.Expect("HSET c stays v", "(integer) 1")
		time.Sleep(110 * time.Millisecond)
		c.Expect("EXISTS a b c", "(integer) 1", "TYPE a", "none", "TYPE c", "hash",
			"RANDOMKEY", "c", "HLEN c", "(integer) 1", "DEL a", "(integer) 0", "LPUSH b x", "(integer) 1", "DBSIZE", "(integer) 2")
	}
}

func TestInfoTellsTheMeanTimeToLive(t *testing.T) {
	srv := start(t)
	c := dial(t, srv)
	for i, ttl := range []string{"1000", "3000"} {
		for n := range 10 {
			c.Expect(fmt.Sprintf("SET key:%d:%d 1 EX %s", i, n, ttl), "OK")
		}
	}
	c.Expect("SET lasting 1", "OK")
	ttl := srv.ks.Stats().Databases[0].AvgTTL(srv.Now().UnixMilli())
	if ttl < 1_900_000 || ttl > 2_000_000 {
		t.Errorf("ten keys live 1000 s and ten 3000 s: avg_ttl=%d", ttl)
	}
}

func TestInfoCountsTheMemoryOfIdleConnections(t *testing.T) {
	srv := start(t)
	const connections = 100
	before := srv.infoSnapshot(srv.usage(), infoRequest{sections: info.SectionMemory}).Memory.ClientBuffers
	for range connections {
		dial(t, srv).Expect("PING", "PONG")
	}
	after := srv.infoSnapshot(srv.usage(), infoRequest{sections: info.SectionMemory}).Memory.ClientBuffers
	if after-before < connections*session.Size {
		t.Errorf("mem_clients_normal grew by %d bytes for %d connections", after-before, connections)
	}
}
