package cli

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestRecordedTraceCanBeSimulated(t *testing.T) {
	p := startProcess(t, "--http-port", "0")
	a := connectTo(t, p)
	for _, names := range []bool{false, true} {
		mustAsk(t, a, "CONFIG RESETSTAT", "FLUSHALL")
		path, done := filepath.Join(t.TempDir(), "trace.csv"), make(chan error, 1)
		ctx, stop := context.WithCancel(t.Context())
		r := tracer{target: *a.target, duration: time.Hour, names: names, messages: io.Discard}
		go func() { done <- r.run(ctx, path, io.Discard) }()
		eventually(t, "the trace to start", func() bool { return strings.Contains(mustAsk(t, a, "INFO commandstats"), "trace|start") })
		mustAsk(t, a, "GET =secret,1", "SET =secret,1 v EX 3600", "GET =secret,1", "GET absent", "GET absent", "DEL =secret,1", "GET =secret,1")
		stop()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		text, _ := os.ReadFile(path)
		if s := string(text); strings.Contains(s, "secret") != names || strings.Contains(s, "=secret") || !strings.Contains(s, "reads=5 dropped=0") {
			t.Errorf("with names=%t, the trace is\n%s", names, s)
		}
		_, out, notes := tool("simulate", path, "--sizes", "1kb", "--policies", "lru", "--warmup", "0")
		if !strings.Contains(out, " 20.00") || !strings.Contains(notes, "hit ratio was 20.0 %") {
			t.Errorf("want 1 hit in 5 reads, got %s%s", notes, out)
		}
	}
}

func TestTraceLimitsAndPermissions(t *testing.T) {
	a := connectTo(t, startProcess(t, "--http-port", "0"))
	const reads = 40_000
	id := mustAsk(t, a, "TRACE START 1", "TRACE START 1")
	mustAsk(t, a, "MGET"+strings.Repeat(" k", reads))
	r, err := a.ask("TRACE", "READ", id)
	if b, _ := parseTraceBatch("", r); err != nil || b.dropped == 0 || int(b.dropped)+len(b.events) != reads {
		t.Errorf("%d events, %d dropped, %v", len(b.events), b.dropped, err)
	}
	expectRefusal(t, a, "TRACE START 1", "already recording")
	expectRefusal(t, a, "TRACE START nan", "sample rate")
	mustAsk(t, a, "TRACE STOP "+id)
	expectRefusal(t, a, "TRACE READ "+id, "no such trace")
	id = mustAsk(t, a, "TRACE START 1")
	mustAsk(t, a, "ACL SETUSER default -monitor")
	expectRefusal(t, a, "TRACE START 1", "NOPERM")
	expectRefusal(t, a, "TRACE READ "+id, "NOPERM")
}
