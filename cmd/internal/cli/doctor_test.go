package cli

import (
	"errors"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/config"
)

func (d *diagnosis) bad() (all []string) {
	for _, f := range d.Findings {
		if f.Level != levelOK {
			all = append(all, f.Level+": "+f.What+" | "+f.Remedy)
		}
	}
	return all
}

func (d *diagnosis) expect(t *testing.T, want ...string) {
	t.Helper()
	bad := d.bad()
	if len(bad) != len(want) {
		t.Errorf("%d findings, want %d:\n%s", len(bad), len(want), strings.Join(bad, "\n"))
	}
	for _, w := range want {
		if !strings.Contains(strings.Join(bad, "\n"), w) {
			t.Errorf("no %q in\n%s", w, strings.Join(bad, "\n"))
		}
	}
}

func TestAMachineIsJudged(t *testing.T) {
	files := map[string]string{
		"proc/meminfo": "MemTotal:  8388608 kB\nSwapTotal: 0 kB\n", "proc/7/status": "VmSwap:\t 0 kB\n", "proc/7/limits": "Max open files            20000                20000                files\n",
		"proc/7/cgroup": "0::/cached\n", "sys/fs/cgroup/cached/memory.max": "max\n", "sys/fs/cgroup/cached/cpu.max": "200000 100000\n", "sys/fs/cgroup/cached/cpu.stat": "nr_periods 1000\nnr_throttled 0\n",
		"proc/sys/vm/overcommit_memory": "0\n", "proc/sys/net/core/somaxconn": "4096\n", "sys/kernel/mm/transparent_hugepage/enabled": "always [madvise] never\n",
	}
	judge := func(changes map[string]string) *diagnosis {
		root := fstest.MapFS{}
		for name, text := range files {
			if other, ok := changes[name]; ok {
				text = other
			}
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		d := &diagnosis{}
		(&machine{root, "7", map[string]string{"maxmemory": "4294967296", "maxclients": "10000"}}).judge(d)
		return d
	}
	judge(nil).expect(t)
	judge(map[string]string{"proc/7/status": "VmSwap:\t 2048 kB\n"}).expect(t, "2.0 MiB of the node's memory is in swap")
	judge(map[string]string{"sys/fs/cgroup/cached/memory.max": "4294967296\n"}).expect(t, "problem: maxmemory is 4.0 GiB")
	judge(map[string]string{"proc/7/limits": "Max open files  1024  4096  files\n"}).expect(t, "LimitNOFILE=20000")
	judge(map[string]string{"sys/fs/cgroup/cached/cpu.stat": "nr_periods 1000\nnr_throttled 500\n"}).expect(t, "500 of 1000 scheduling periods")
	judge(map[string]string{"proc/sys/vm/overcommit_memory": "2\n", "proc/sys/net/core/somaxconn": "128\n"}).expect(t, "overcommit_memory=0", "somaxconn=1024")
}

func TestAConfigurationIsJudged(t *testing.T) {
	setting := func(name, value, standard, from string) config.Origin {
		return config.Origin{Name: name, Value: value, Default: standard, From: from}
	}
	here := map[string]string{"maxmemory": "1"}
	d := &diagnosis{}
	d.configuration(origins{setting("timeout", "5", "0", "c.conf:1"), setting("requirepass", "(redacted)", "", "c.conf:2"), setting("bind", "0.0.0.0", "127.0.0.1 -::1", "c.conf:3"), setting("http-port", "0", "auto", "--http-port")}, here)
	d.expect(t)
	d = &diagnosis{}
	d.configuration(origins{setting("io-threads", "4", "1", "c.conf:7")}, map[string]string{"maxmemory": "0"})
	d.expect(t, "c.conf:7: io-threads has no effect", "maxmemory is 0")
}

func TestAClusterIsJudged(t *testing.T) {
	healthy := func() *cluster.Status {
		s := &cluster.Status{Copies: 3, Count: 16}
		for _, zone := range []string{"a", "b", "c"} {
			s.Nodes = append(s.Nodes, cluster.NodeStatus{ID: cluster.NodeID("n" + zone), Answers: true, Release: "1", Zone: zone, Host: "h" + zone, Port: 1, BusPort: 2})
		}
		return s
	}
	open := func(string) error { return nil }
	for name, c := range map[string]struct {
		change  func(*cluster.Status)
		reached func(string) error
		want    []string
	}{
		"healthy":      {func(*cluster.Status) {}, open, nil},
		"clock":        {func(s *cluster.Status) { s.Nodes[1].ClockOff = -0.3 }, open, []string{"the clock of nb is off by -300ms"}},
		"releases":     {func(s *cluster.Status) { s.Nodes[1].Release = "2" }, open, []string{"2 different releases"}},
		"zones":        {func(s *cluster.Status) { s.Nodes[1].Zone = "" }, open, []string{"1 nodes have no zone"}},
		"copies":       {func(s *cluster.Status) { s.Copies = 1 }, open, []string{"each partition has only one replica"}},
		"own problems": {func(s *cluster.Status) { s.Problems = []cluster.Problem{{What: "x", Remedy: "y", Down: true}} }, open, []string{"problem: x | y"}},
		"two zones": {func(s *cluster.Status) {
			s.Nodes[2].Zone = "a"
			s.Zones = []cluster.ZoneStatus{{Zone: "a", Why: "x"}, {Zone: "b", Survives: true}}
		}, open, []string{"does not survive the loss of zone a, because x | add nodes with --zone NAME in a third zone"}},
		"costly workloads": {func(s *cluster.Status) {
			s.Costly = []cluster.CostlyWorkload{
				{Workload: cluster.Workload{Kind: "script", Name: "0a1b"}, Partitions: 16},
				{Workload: cluster.Workload{Kind: "queue", Name: "BRPOP", Keys: `"a" "b"`}, Partitions: 2},
			}
		}, open, []string{"script 0a1b locks up to 16 partitions", `BRPOP on "a" "b" locks up to 2 partitions`}},
		"a costly workload in the cache": {func(s *cluster.Status) {
			s.Costly = []cluster.CostlyWorkload{{Workload: cluster.Workload{Kind: "command", Name: "EXEC", Cache: true}, Partitions: 9}}
		}, open, []string{"| give all keys that it uses the same hash tag. It runs in a cache database"}},
		"colocated keys with room": {func(s *cluster.Status) { s.Colocation = &cluster.ColocationStatus{Bytes: 60, Room: 100} }, open, nil},
		"colocated keys near their limit": {func(s *cluster.Status) {
			s.Colocation = &cluster.ColocationStatus{Bytes: 80, Room: 100, Nodes: []string{"na", "nb"}}
		}, open, []string{"raise maxmemory on na, nb"}},
		"a closed port": {func(*cluster.Status) {}, func(addr string) error {
			if addr == "hb:2" {
				return errors.New("refused")
			}
			return nil
		}, []string{"bus-port of nb is unreachable from this machine: refused"}},
	} {
		t.Run(name, func(t *testing.T) {
			s, d := healthy(), &diagnosis{}
			c.change(s)
			d.cluster(s, c.reached)
			d.expect(t, c.want...)
		})
	}
}

func TestNodesOfOneMachineShareItsMemory(t *testing.T) {
	node := func(id, host string, gb int64) cluster.NodeStatus {
		return cluster.NodeStatus{ID: cluster.NodeID(id), Host: host, Answers: true, Vitals: cluster.Vitals{MemoryMax: gb << 30}}
	}
	for _, c := range []struct {
		nodes []cluster.NodeStatus
		want  int
	}{
		{[]cluster.NodeStatus{node("a", "h", 4), node("b", "h", 4), node("c", "h", 4)}, 1},
		{[]cluster.NodeStatus{node("a", "h", 2), node("b", "h", 2), node("c", "h", 2)}, 0},
		{[]cluster.NodeStatus{node("a", "h", 4), node("b", "i", 4), node("c", "j", 4)}, 0},
	} {
		var d diagnosis
		if d.sharedMemory(&cluster.Status{Asked: "a", Nodes: c.nodes}, 8<<30); len(d.Findings) != c.want {
			t.Errorf("%+v", d.Findings)
		}
	}
}

func TestADoctorsExitCodeIsTheWorstFinding(t *testing.T) {
	d := &diagnosis{}
	if d.ok("x", "fine"); d.exit() != nil {
		t.Error(d.exit())
	}
	if d.warn("x", "", "so"); d.exit() != exitStatus(4) {
		t.Error(d.exit())
	}
	if d.problem("x", "", "bad"); d.exit() != exitStatus(3) {
		t.Error(d.exit())
	}
}

func TestDoctorWarnsIfMaxmemoryLeavesNoRoomForKeys(t *testing.T) {
	for limit, want := range map[string][]string{"512": {"no room for keys"}, "9000000": nil} {
		d := &diagnosis{}
		d.configuration(nil, map[string]string{"maxmemory": limit, "used_memory": "9000000", "used_memory_dataset": "4000000"})
		d.expect(t, want...)
	}
}

func TestDoctorWarnsOfABrokenReplicationLink(t *testing.T) {
	for state, want := range map[string][]string{"down": {"link to m:1 is down"}, "up": nil} {
		d := &diagnosis{}
		d.standalone(map[string]string{"master_host": "m", "master_port": "1", "master_link_status": state})
		d.expect(t, want...)
	}
}
