package backupsource

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/backup"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/script"
	"github.com/cachedserver/cached/server/store"
)

// noExtras is a node without a master or function libraries.
type noExtras struct {
	persist.Master
	persist.Functions
}

func (noExtras) Origin() func(func()) persist.Origin { return nil }
func (noExtras) Codes() [][]byte                     { return nil }

func newHandler(t *testing.T, settings ...string) Handler {
	t.Helper()
	cfg := config.New()
	if len(settings) > 0 {
		if err := cfg.Set(settings, true); err != nil {
			t.Fatal(err)
		}
	}
	ks, err := store.Open(store.Options{Databases: 1, MaxMemory: 64 << 20, Policy: "noeviction"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	table, err := command.NewTable(command.Data())
	if err != nil {
		t.Fatal(err)
	}
	disk := persist.Open(persist.Options{
		Config: cfg, Engine: engine.New(ks, nil), Table: table, Logger: slog.New(slog.DiscardHandler),
		Changes: func() int64 { return 0 }, Functions: noExtras{}, Master: noExtras{},
	})
	s := New(Options{Config: cfg, Keyspace: ks, Disk: disk, Scripts: script.New(table, "test", 1), Users: acl.New(table), Now: time.Now})
	t.Cleanup(s.Close)
	return Handler{Source: s}
}

// run returns the reply to a command, without the length of a bulk string.
func run(handler func(*engine.Call), line string) string {
	var out protocol.Writer
	handler(&engine.Call{Call: command.Call{Args: bytes.Fields([]byte(line)), Out: &out}})
	b, _ := out.Bytes()
	reply := strings.TrimSuffix(string(b), "\r\n")
	if _, body, ok := strings.Cut(reply, "\r\n"); ok {
		return body
	}
	return reply
}

func TestStandaloneNodeHasOnlyPartitionZero(t *testing.T) {
	h := newHandler(t)
	for _, partition := range []string{"ALL", "1", "-1", "x"} {
		if got := run(h.begin, "BACKUP BEGIN "+partition); got != "-ERR no such partition: the highest partition number is 0" {
			t.Errorf("partition %s: got %q", partition, got)
		}
	}
}

func TestSnapshotIsReadableUntilEnded(t *testing.T) {
	h := newHandler(t)
	var mark backup.Mark
	if err := json.Unmarshal([]byte(run(h.begin, "BACKUP BEGIN 0")), &mark); err != nil {
		t.Fatal(err)
	}
	if chunk, err := h.Source.Read("", mark.Copy); err != nil || !bytes.HasPrefix(chunk, []byte("REDIS")) {
		t.Errorf("the first chunk is %q, error %v", chunk, err)
	}
	run(h.end, fmt.Sprint("BACKUP END node ", mark.Copy))
	if got := run(h.read, fmt.Sprint("BACKUP READ node ", mark.Copy)); got != "-"+string(errNoCopy) {
		t.Errorf("READ after END: got %q", got)
	}
}

func TestSharedOmitsSecrets(t *testing.T) {
	got := run(newHandler(t, "requirepass", "swordfish", "notify-keyspace-events", "KEA").shared, "BACKUP SHARED")
	if strings.Contains(got, "swordfish") || !strings.Contains(got, "notify-keyspace-events") {
		t.Errorf("got %s", got)
	}
}
