package info

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin/admintest"
	"github.com/cachedserver/cached/server/replicate"
	"github.com/cachedserver/cached/server/slots"
)

func TestHumanSizesReadAsRedisWritesThem(t *testing.T) {
	for n, want := range map[int64]string{0: "0B", 1023: "1023B", 1024: "1.00K", 1536: "1.50K", 1 << 20: "1.00M", 25276518400: "23.54G", 3 << 40: "3.00T"} {
		if got := human(n); got != want {
			t.Errorf("human(%d) = %s, want %s", n, got, want)
		}
	}
}

func TestInfoTextSeparatesSectionsByAnEmptyLine(t *testing.T) {
	got := string(new(Snapshot).replyText(new(fields), SectionCluster|SectionKeyspace))
	if want := "# Cluster\r\ncluster_enabled:0\r\n\r\n# Keyspace\r\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if got := string(new(Snapshot).replyText(new(fields), 0)); got != "" {
		t.Errorf("no section: %q", got)
	}
}

func TestSectionsAreChosenByNameOrBySet(t *testing.T) {
	chosen := func(names ...string) string {
		var all []string
		for _, s := range new(Snapshot).Render(Select(names...)) {
			all = append(all, s.Name)
		}
		return strings.Join(all, " ")
	}
	const plain = "Server Clients Memory Persistence Stats Replication CPU Modules Errorstats Cluster Keyspace"
	for _, c := range []struct{ ask, want string }{
		{"", plain},
		{"default", plain},
		{"CPU", "CPU"},
		{"keyspace server", "Server Keyspace"},
		{"nosuch", ""},
		{"latencystats default", strings.Replace(plain, "Errorstats", "Errorstats Latencystats", 1)},
		{"all", "Server Clients Memory Persistence Stats Replication CPU Modules Commandstats Errorstats Latencystats Cluster Keyspace Prefixes Mirrors Partitions Waitstats Databases TLS"},
	} {
		if got := chosen(strings.Fields(c.ask)...); got != c.want {
			t.Errorf("INFO %s: %q, want %q", c.ask, got, c.want)
		}
	}
}

// fakeConn replies from a fixed snapshot.
type fakeConn struct{ snapshot Snapshot }

func (f *fakeConn) Snapshot(Sections, bool) *Snapshot                            { return &f.snapshot }
func (*fakeConn) Unlocked() Sections                                             { return SectionServer }
func (*fakeConn) Reply(c *engine.Call, _ Sections, write func(*protocol.Writer)) { write(c.Out) }

func TestReplicationSection(t *testing.T) {
	for want, r := range map[string]Replication{
		"role:master connected_slaves:0 ": {},
		"role:slave master_host:m master_port:1 master_link_status:up master_last_io_seconds_ago:-1 ": {
			Master: &Master{Host: "m", Port: 1, Figures: replicate.Figures{State: replicate.Connected}},
		},
		"role:master connected_slaves:1 slave0:ip=h,port=2,state=online,offset=7,lag=4 ": {Role: &ClusterRole{
			Applied: 10, Replicas: []*slots.Node{{Name: "n", Host: "h", Port: 2, Up: true}},
			Behind: map[cluster.NodeID]cluster.Behind{"n": {Entries: 3, Silent: 4 * time.Second}},
		}},
	} {
		got := admintest.Run(t, Commands(), Handler{&fakeConn{Snapshot{Replication: r}}}, "INFO replication")
		if !strings.Contains(got, "# Replication "+want) {
			t.Errorf("got %q, want it to start with %q", got, want)
		}
	}
}

func TestScriptsMayOnlyRequestUnlockedSections(t *testing.T) {
	for line, want := range map[string]bool{"INFO": false, "INFO server": true, "INFO server cpu": false, "INFO nosuch": true} {
		if got := (Handler{new(fakeConn)}).unlocked(bytes.Fields([]byte(line))); got != want {
			t.Errorf("%s: unlocked = %v, want %v", line, got, want)
		}
	}
}

func TestMemoryDoctorReportsHighPeak(t *testing.T) {
	var u Footprint
	u.Store.Used, u.Store.Resident, u.PeakMemory = 100<<20, 100<<20, 200<<20
	if got := u.diagnose(); strings.Count(got, " * ") != 1 || !strings.Contains(got, "Peak:") {
		t.Errorf("diagnosis: %s", got)
	}
}
