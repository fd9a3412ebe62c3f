package server

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/replicate"
)

func applyFromMaster(t *testing.T, srv *Server, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if err := srv.master.Apply(0, [][][]byte{bytes.Fields([]byte(line))}); err != nil || srv.master.Failures() > 0 {
			t.Fatalf("%s: %v, %d failed commands", line, err, srv.master.Failures())
		}
	}
}

// recordedWrites is a journal that keeps its records in memory.
type recordedWrites struct {
	mu      sync.Mutex
	records [][]byte
}

func (j *recordedWrites) Append(record []byte) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.records = append(j.records, bytes.Clone(record))
}

func recordWrites(srv *Server) *recordedWrites {
	j := new(recordedWrites)
	srv.engine.Exclusive(func() { srv.engine.AddJournal(j) })
	return j
}

// replica returns a client of a new server that has applied the records.
func (j *recordedWrites) replica(t *testing.T) *client {
	t.Helper()
	srv := start(t)
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, record := range j.records {
		if err := srv.master.Apply(0, [][][]byte{{[]byte(replicate.Record), record}}); err != nil {
			t.Fatal(err)
		}
	}
	return dial(t, srv)
}

// The expected delivery counts are those of Redis 8.8.
func TestReplicaAppliesXNack(t *testing.T) {
	t.Parallel()
	srv := start(t)
	journal := recordWrites(srv)
	for id := 1; id <= 6; id++ {
		applyFromMaster(t, srv, fmt.Sprintf("XADD s %d f v", id))
	}
	applyFromMaster(t, srv, "XGROUP CREATE s g 0", "XCLAIM s g c 0 1 2 3 RETRYCOUNT 5 FORCE",
		"XDEL s 3", "XNACK s g FAIL IDS 1 3",
		"XNACK s g SILENT IDS 2 1 1",
		"XNACK s g FATAL IDS 2 2 4",
		"XNACK s g FAIL IDS 2 4 9 FORCE",
		"XNACK s g SILENT FORCE IDS 1 5",
		"XNACK s g SILENT RETRYCOUNT 7 FORCE IDS 1 6")
	want := []string{"1-0::3", "2-0::9223372036854775807", "3-0::5", "4-0::0", "5-0::0", "6-0::7"}
	for name, c := range map[string]*client{"replica": dial(t, srv), "replayed journal": journal.replica(t)} {
		var got []string
		for _, e := range c.Do("XPENDING s g - + 10").Elems {
			got = append(got, fmt.Sprintf("%s:%s:%d", e.Elems[0].Str, e.Elems[1].Str, e.Elems[3].Int))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: pending entries are %v, want %v", name, got, want)
		}
	}
}

func TestRecordsReplayByTheirOwnVersion(t *testing.T) {
	t.Parallel()
	for version, exists := range map[uint8]string{2: "(integer) 1", 3: "(integer) 0"} {
		srv := start(t)
		srv.ks.SetVersion(version)
		journal := recordWrites(srv)
		dial(t, srv).Expect("JSON.SET d $ [1,2]", "OK", "JSON.DEL d $[0]", "(integer) 1", "JSON.DEL d $[0]", "(integer) 1", "SET k v", "OK")
		journal.replica(t).Expect("EXISTS d", exists)

		var got []uint8
		err := replicate.Entries(slices.Concat(journal.records...), func(e *protocol.Entry) error {
			got = append(got, e.Version)
			return nil
		})
		if want := []uint8{2, 2, version, 2}; err != nil || !slices.Equal(got, want) {
			t.Errorf("recorded versions are %v, want %v: %v", got, want, err)
		}
	}
}

func TestReplicaLoadsAndEmptiesJSONLikeItsMaster(t *testing.T) {
	t.Parallel()
	const text, cbor = "\x03\x05\x03[7]", "\x04\x05\x04\xd8\x40\x41\x07" // type version, string opcode, length, data
	aux := func(name, value string) string {
		return fmt.Sprintf("\xfa%c%s%c%s", len(name), name, len(value), value)
	}
	for _, tc := range []struct{ aux, document, exists string }{
		{aux("redis-ver", "8.8.0"), cbor, "(integer) 0"},
		{aux("redis-ver", "7.4.0"), text, "(integer) 1"},
		{aux("redis-ver", "7.2.0") + aux("cached-master-major", "8"), text, "(integer) 0"},
	} {
		srv := start(t)
		file := "REDIS0012" + tc.aux + "\xfe\x00\x07\x01d\x81\x45\xe2\x52\x38\xdf\x91\x2c" + tc.document + "\x00\xff" + strings.Repeat("\x00", 8)
		if _, err := srv.master.Load(t.Context(), strings.NewReader(file)); err != nil {
			t.Fatal(err)
		}
		c := dial(t, srv)
		c.Expect("JSON.GET d", "[7]")
		applyFromMaster(t, srv, "JSON.DEL d $[0]")
		c.Expect("EXISTS d", tc.exists)
	}
}
