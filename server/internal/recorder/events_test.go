package recorder

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/internal/outage"
	"github.com/cachedserver/cached/server/mirror"
	"github.com/cachedserver/cached/server/stats"
)

func expectTexts(t *testing.T, events *activity.Events, want ...string) {
	t.Helper()
	var got []string
	for _, e := range slices.Backward(events.List()) {
		got = append(got, e.Text)
	}
	if !slices.Equal(got, want) {
		t.Errorf("events %q, want %q", got, want)
	}
}

func TestEachFailoverIsRecordedOnce(t *testing.T) {
	var f failovers
	var events activity.Events
	for i, now := range []failovers{nil, {"b": 1}, {"b": 1}, {"b": 1, "c": 2}, {"b": 1, "c": 2}} {
		f.note(&events, time.Unix(int64(i), 0), now)
	}
	expectTexts(t, &events, "failover from leader b, which stopped responding (1 partition)",
		"failover from leader c, which stopped responding (2 partitions)")
}

func TestAResumedNodeReportsOnlyLastingOutages(t *testing.T) {
	r := New(Options{})
	r.topology = &cluster.Topology{Partitions: make([]cluster.Partition, 1)}
	var was time.Time
	note := func(second int64, unserved int, ended outage.Ended) {
		r.noteOutages(was, time.Unix(second, 0), unserved, ended)
		was = time.Unix(second, 0)
	}
	note(1, 0, outage.Ended{})
	note(10, 1, outage.Ended{})
	note(11, 0, outage.Ended{Partitions: 1, Longest: time.Second})
	expectTexts(t, &r.events)

	for second := range int64(5) {
		note(20+second, 1, outage.Ended{})
	}
	note(40, 0, outage.Ended{Partitions: 1, Longest: time.Second})
	expectTexts(t, &r.events, "no leader for 1 partition (of 1 in total)", "1 partition had no leader (up to 1000 ms)")
}

func TestAJoinIsNoFailover(t *testing.T) {
	r, was := New(Options{}), new(cluster.Topology)
	for i, alive := range []bool{false, true, false, true} {
		now := &cluster.Topology{Nodes: []cluster.NodeInfo{{ID: "b", Alive: alive}}}
		noteNodes(&r.events, time.Unix(int64(i), 0), was, now, r.unreachable)
		was = now
	}
	expectTexts(t, &r.events, "b joined", "b is unreachable", "b is reachable again")
}

func TestOnlyLastingMirrorStallsAreEvents(t *testing.T) {
	var stalls mirrorStalls
	var events activity.Events
	for i, state := range "..xx..xxxxxxxxx.." {
		f := mirror.Figures{Name: "dr"}
		if state == 'x' {
			f.Fault = "connection refused"
		}
		stalls.note(&events, time.Unix(int64(i), 0), []mirror.Figures{f})
	}
	expectTexts(t, &events, "mirror dr has stalled", "mirror dr has resumed")
}

func TestDelayedRequestsNameTheirCause(t *testing.T) {
	r := New(Options{})
	note := func(fast, slow int) {
		st := stats.New(stats.Options{Commands: []string{"get"}})
		for i := range fast + slow {
			took := time.Millisecond
			if i < slow {
				took = time.Second
			}
			st.Shared().Record(0, int64(took), stats.OK)
		}
		now := &counters{at: time.Now(), calls: new(stats.Reading)}
		st.Read(0, now.calls)
		r.noteWaits(&counters{calls: new(stats.Reading)}, now)
	}
	note(100, 2)
	expectTexts(t, &r.events)
	r.events.Record(time.Now().Add(time.Hour), problem(activity.KindLatency, "slow command EVAL")) // recent however slowly the test runs
	note(100, 50)
	if list := r.Events(); len(list) != 2 || !strings.HasPrefix(list[1].Text, "requests were delayed during the slow command EVAL") {
		t.Errorf("events %v", list)
	}
}

func TestDeletionsAreLoggedAtLevelWarning(t *testing.T) {
	var log strings.Builder
	r := New(Options{Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})), Member: new(membership.Membership)})
	r.NoteDeletion(Caller{"ann", "10.0.0.1:7"}, Deletion{Text: "FLUSHALL"})
	if !strings.Contains(log.String(), "what=FLUSHALL user=ann client=10.0.0.1:7") {
		t.Errorf("log %q", log.String())
	}
}

func TestRecreatedPartitionsAreReportedOnce(t *testing.T) {
	var l losses
	var events activity.Events
	list := []meta.Loss{{Partition: 0, Epoch: 2}, {Partition: 0, Epoch: 3, From: "a"}, {Partition: 1, Epoch: 2, From: "a"}, {Partition: 2, Epoch: 2}}
	for i, known := range []int{1, 1, 3, 3} { // the first loss is older than the process
		l.note(&events, time.Unix(int64(i), 0), list[:known], true)
	}
	l.note(&events, time.Unix(5, 0), list, false)
	expectTexts(t, &events, "partitions restarted from the replicas on a, so acknowledged writes may be lost (2 partitions)")
}

func TestCacheResetsAreRecordedOnceTheNodeHasBeenReady(t *testing.T) {
	r, at := New(Options{}), time.Now()
	r.noteCacheResets(at, 2) // replayed from old metadata
	r.noteReadiness(at, nil)
	r.noteCacheResets(at.Add(time.Second), 3)
	expectTexts(t, &r.events, "this node is ready", "a cache partition restarted empty after a failure")
}
