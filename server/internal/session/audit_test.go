package session_test

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/cachedserver/cached/server/config"
)

// logBuffer is a log that a test reads while it is written.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer // guarded by mu
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// take returns what was written since the last call.
func (b *logBuffer) take() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.text.Reset()
	return b.text.String()
}

func TestTheAuditLogTellsWhoDidWhatAndNoValues(t *testing.T) {
	var log logBuffer
	cfg := config.New()
	if err := cfg.Load([]string{"--audit-log", "yes", "--requirepass", "hunter2", "--dir", t.TempDir()}, nil, nil); err != nil {
		t.Fatal(err)
	}
	srv, err := New(cfg, Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), AnyPort: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { srv.Close(t.Context()) })
	if err := srv.Listen(); err != nil {
		t.Fatal(err)
	}
	c := dial(t, srv)
	for _, x := range []struct{ command, want string }{
		{"GET hunter2", `denied" user=default client=C command=get reason="not logged in"`},
		{"GET hunter2", ""},
		{"AUTH hunter3", `denied" user=default client=C command=auth reason=auth`},
		{"AUTH hunter2", ""},
		{"SET hunter2 hunter2", ""},
		{"CONFIG SET timeout 77 requirepass hunter2", `command" user=default client=C command=config|set of="timeout requirepass"`},
		{"CONFIG SET hunter2 77", `command" user=default client=C command=config|set of=""`},
		{"ACL SETUSER bob on >hunter2 ~a +get +multi +exec", `command" user=default client=C command=acl|setuser of=bob`},
		{"DEBUG SLEEP 0", `denied" user=default client=C command=debug|sleep reason=disabled`},
		{"MULTI", ""},
		{"CONFIG GET timeout", ""},
		{"EXEC", `command" user=default client=C command=config|get of=""`},
		{"AUTH bob hunter2", ""},
		{"GET hunter2", `denied" user=bob client=C command=get reason=key`},
		{"SET a hunter2", `denied" user=bob client=C command=set reason=command`},
	} {
		log.take()
		c.Do(x.command)
		var lines []string
		for line := range strings.Lines(strings.ReplaceAll(log.take(), c.Conn.LocalAddr().String(), "C")) {
			if _, said, ok := strings.Cut(line, `msg="audit: `); ok {
				lines = append(lines, strings.TrimSpace(said))
			}
			if strings.Contains(line, "hunter") {
				t.Errorf("%s: a value is logged: %s", x.command, line)
			}
		}
		if got := strings.Join(lines, "\n"); got != x.want {
			t.Errorf("%s: got %s, want %s", x.command, got, x.want)
		}
	}
}
