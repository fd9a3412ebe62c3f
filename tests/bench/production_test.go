package main

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/loadgen"
)

func TestProductionTableKeepsTheRoundWithASnapshot(t *testing.T) {
	calm := turn{seconds: 10, requests: 58_000, written: 80e6, jobs: []time.Duration{2 * time.Millisecond}, cpu: []float64{3, 1, 1},
		disk: diskWrites{80e6, 500}, space: 100 << 20, ram: 800 << 20, pages: 900, sessions: 50}
	snapshot := calm
	snapshot.jobs, snapshot.cpu = []time.Duration{90 * time.Millisecond}, []float64{6, 1, 1}
	snapshot.disk, snapshot.space = diskWrites{320e6, 2000}, 300<<20

	var b bench
	b.addProductionRows([]string{"ours", "split", "Redis"}, [][]turn{{calm, snapshot, calm}, {snapshot}, {calm, calm, calm}})
	got := b.report.tables(productionChapter)
	for _, want := range []string{
		"| ours | 5,800 | 0.60 (1.20×) | 0.40 (1.33×) | 90.0 (45.00×) | 90.0 (45.00×) | 2.00 (2.00×) |",
		"| Redis | 5,800 | 0.50 | 0.30 | 2.00 | 2.00 | 1.00 |",
		"| ours | 300.0 (3.00×) | 16.0 (2.00×) | 100.0 (2.00×) | 900.0 (1.00×) | 50.0 | 800.0 (1.00×) |",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the tables lack %q:\n%s", want, got)
		}
	}
}

func TestAPageIsStoredOnlyAfterAMiss(t *testing.T) {
	for nulls := range int64(2) {
		c := &appConn{appRun: new(appRun), part: pagePart}
		var b loadgen.Batch
		c.Next(&b)
		for range 2 {
			b.Expect, b.Nulls = 0, nulls
			c.Answered(&b)
		}

		want := int(nulls) * pageSize(c.item)
		if c.written != want || c.requests != 1+int(nulls) || len(b.Out) < want {
			t.Errorf("after %d misses: %d requests wrote %d bytes, want %d bytes", nulls, c.requests, c.written, want)
		}
	}
}

func TestJobLatencyIncludesTheBacklog(t *testing.T) {
	c := &appConn{appRun: new(appRun), part: jobPart, elapsed: func() time.Duration { return 10 }}
	c.Answered(&loadgen.Batch{Due: 7})
	c.Unsent(2)
	if len(c.jobs) != 2 || c.jobs[0] != 3 || c.jobs[1] != 8 {
		t.Errorf("got latencies %v, want 3ns and 8ns", c.jobs)
	}
}

func TestPagesHaveTheMeanSizeThatFillsMemory(t *testing.T) {
	var total int
	for page := range hotPages {
		total += pageSize(page)
	}
	if got := float64(total) / hotPages; math.Abs(got/meanPageSize-1) > 0.01 {
		t.Errorf("the mean size is %.0f, want %d", got, meanPageSize)
	}
}
