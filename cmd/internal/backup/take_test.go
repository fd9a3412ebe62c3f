package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/backup"
)

// fleet is nodes that answer BACKUP as a test says.
type fleet struct {
	t     *testing.T
	addrs []string

	mu    sync.Mutex
	begun map[string]int // guarded by mu; how often a copy of a partition was begun

	// unsplit makes the fleet report one partition, and split before it serves BACKUP BEGIN.
	unsplit atomic.Bool
	// begin answers the n-th BACKUP BEGIN of a partition; "": it is copied.
	begin func(partition string, n int) (refusal string)
	// cut tells whether that copy breaks off, with the connection.
	cut func(partition string, n int) bool
}

func startFleet(t *testing.T, nodes int) *fleet {
	f := &fleet{t: t, begun: map[string]int{}, begin: func(string, int) string { return "" }, cut: func(string, int) bool { return false }}
	for range nodes {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		f.addrs = append(f.addrs, l.Addr().String())
		go func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				go f.serve(c)
			}
		}()
	}
	return f
}

func (f *fleet) serve(c net.Conn) {
	defer c.Close()
	dec := protocol.NewDecoder(c)
	partition, n, piece := "", 0, 0
	for {
		r, err := dec.Read()
		if err != nil {
			return
		}
		var out protocol.Writer
		switch string(r.Elems[1].Str) {
		case "END":
			out.OK()
		case "SHARED":
			shared := backup.Shared{Release: "1", Cluster: "c", Partitions: 3, Members: f.addrs}
			if f.unsplit.Swap(false) {
				shared.Partitions, shared.Auto = 1, true
			}
			b, _ := json.Marshal(shared) //nolint:errcheck // plain fields only
			out.Bulk(b)
		case "BEGIN":
			partition, piece = string(r.Elems[2].Str), 0
			if len(r.Elems) > 3 && string(r.Elems[3].Str) != "3" {
				out.Error(protocol.Error("TRYAGAIN the partition count is now 3"))
				break
			}
			f.mu.Lock()
			f.begun[partition]++
			n = f.begun[partition]
			f.mu.Unlock()
			if why := f.begin(partition, n); why != "" {
				out.Error(protocol.Error(why))
				break
			}
			b, _ := json.Marshal(backup.Mark{Node: "n", Copy: 7, Keys: 2, Time: 1000}) //nolint:errcheck // plain fields only
			out.Bulk(b)
		case "READ":
			text := fileOf("a"+partition, "b"+partition)
			switch piece++; {
			case piece == 1:
				out.Bulk(text[:len(text)/2])
			case piece == 2 && f.cut(partition, n):
				return
			case piece == 2:
				out.Bulk(text[len(text)/2:])
			default:
				out.Null()
			}
		}
		b, _ := out.Bytes()
		if _, err := c.Write(b); err != nil {
			return
		}
	}
}

// fileOf is an RDB file with some keys.
func fileOf(keys ...string) []byte {
	b := []byte("REDIS0010")
	for _, k := range keys {
		b = append(b, 0, byte(len(k)))
		b = append(append(b, k...), 1, 'v')
	}
	return append(append(b, 0xff), make([]byte, 8)...)
}

func (f *fleet) take(dir string, parallel int) (*Manifest, []string, error) {
	to, err := NewDirectory(dir)
	if err != nil {
		f.t.Fatal(err)
	}
	var mu sync.Mutex
	var notices []string
	s := Source{Dial: func(addr string) (net.Conn, error) { return net.Dial("tcp", addr) }, Addr: f.addrs[0], Parallel: parallel, PerPartition: true, Progress: &Progress{}, Notice: func(text string) {
		mu.Lock()
		defer mu.Unlock()
		notices = append(notices, text)
	}}
	m, err := s.Take(f.t.Context(), to)
	return m, notices, errors.Join(err, to.Close())
}

func TestACopyThatBreaksOffIsMadeAgain(t *testing.T) {
	f := startFleet(t, 3)
	f.cut = func(partition string, n int) bool { return partition != "0" && n == 1 }
	f.begin = func(partition string, n int) string {
		if partition == "2" && n == 2 {
			return "CLUSTERDOWN partition 2 has no leader"
		}
		return ""
	}
	dir := filepath.Join(t.TempDir(), "b")
	m, notices, err := f.take(dir, 2)
	if err != nil || m.Keys != 6 || len(notices) != 2 { // two retries
		t.Fatalf("%v: %+v, %q", err, m, notices)
	}
	if f.begun["0"] != 1 || f.begun["1"] != 2 || f.begun["2"] != 3 {
		t.Errorf("copies were begun %v times", f.begun)
	}
	b, err := Open(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if err := b.Check(&Progress{}, nil); err != nil || b.Shared.Cluster != "c" || b.Shared.Members != nil {
		t.Errorf("%v: %+v", err, b.Shared)
	}
}

func TestABackupThatCannotBeWholeLeavesNothing(t *testing.T) {
	for name, x := range map[string]struct {
		begin func(string, int) string
		cut   func(string, int) bool
		want  string
		begun int
	}{
		"a refusal": {func(p string, _ int) string {
			if p == "1" {
				return "NOPERM no permission"
			}
			return ""
		}, nil, "no permission", 1},
		"copies that always break off": {nil, func(p string, _ int) bool { return p == "1" }, "partition 1", copyTries},
	} {
		t.Run(name, func(t *testing.T) {
			f := startFleet(t, 1)
			if x.begin != nil {
				f.begin = x.begin
			}
			if x.cut != nil {
				f.cut = x.cut
			}
			dir := t.TempDir()
			_, _, err := f.take(filepath.Join(dir, "b"), 1)
			if err == nil || !strings.Contains(err.Error(), x.want) || f.begun["1"] != x.begun {
				t.Errorf("after %d copies: %v", f.begun["1"], err)
			}
			if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
				t.Errorf("%v is left, %v", left, err)
			}
		})
	}
}

func TestAnInterruptedBackupLeavesNothing(t *testing.T) {
	f := startFleet(t, 1)
	ctx, stop := context.WithCancel(t.Context())
	f.begin = func(string, int) string { stop(); return "CLUSTERDOWN it never comes" }
	dir := t.TempDir()
	to, err := NewDirectory(filepath.Join(dir, "b"))
	if err != nil {
		t.Fatal(err)
	}
	s := Source{Dial: func(addr string) (net.Conn, error) { return net.Dial("tcp", addr) }, Addr: f.addrs[0], Progress: &Progress{}, Notice: func(string) {}}
	if _, err := s.Take(ctx, to); !errors.Is(err, context.Canceled) {
		t.Errorf("it ends by %v", err)
	}
	if err := to.Close(); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("%v is left, %v", left, err)
	}
}

func TestAManifestOfANewerFormatIsRefused(t *testing.T) {
	text := fmt.Appendf(nil, `{"format": %d, "release": "9.0"}`, Format+1)
	if _, err := readManifest(text); err == nil || !strings.Contains(err.Error(), "cached 9.0") {
		t.Errorf("%v", err)
	}
}

func TestBackupStartsAgainAfterASplit(t *testing.T) {
	f := startFleet(t, 1)
	f.unsplit.Store(true)
	if m, _, err := f.take(filepath.Join(t.TempDir(), "b"), 1); err != nil || m.Partitions != 3 || m.Keys != 6 {
		t.Errorf("got %+v, %v; want 6 keys in 3 partitions", m, err)
	}
}
