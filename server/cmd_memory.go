package server

import (
	"runtime/debug"
	"strconv"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
)

// memoryCommands is MEMORY without USAGE, which concerns a key and stands with
// the data commands.
func memoryCommands() []local {
	return []local{
		{Command: command.Command{
			Name: "MEMORY", Group: "server", Since: "4.0.0", Complexity: "Depends on subcommand.",
			Summary: "Reports memory usage.",
		}, sub: []local{
			{Command: command.Command{
				Name: "DOCTOR", Group: "server", Since: "4.0.0", Complexity: "O(1)",
				Summary: "Diagnoses problems with memory usage.",
				Tips:    []string{admin.TipVaries, admin.TipAllShards, admin.TipSpecial},
			}, run: (*session).memoryDoctor},
			{Command: command.Command{
				Name: "MALLOC-STATS", Group: "server", Since: "4.0.0", Complexity: "O(1)",
				Summary: "Returns statistics for the pages that store values.",
				Tips:    []string{admin.TipVaries, admin.TipAllShards, admin.TipSpecial},
			}, run: (*session).memoryPages},
			{Command: command.Command{
				Name: "PURGE", Group: "server", Since: "4.0.0", Complexity: "O(1)",
				Summary: "Releases free memory to the operating system.",
				Flags:   command.Unbounded, Tips: []string{admin.TipAllShards, admin.TipAllSucceeded},
			}, run: (*session).memoryPurge},
			{Command: command.Command{
				Name: "STATS", Group: "server", Since: "4.0.0", Complexity: "O(1)",
				Summary: "Returns memory usage by component.",
				Tips:    []string{admin.TipVaries, admin.TipAllShards, admin.TipSpecial},
			}, run: (*session).memoryStats},
		}},
	}
}

func (s *session) memoryPurge(c *engine.Call) {
	for s.srv.ks.Maintain(purgeStep) {
	}
	debug.FreeOSMemory()
	c.Out.OK()
}

// purgeStep bounds one hold of a stripe.
const purgeStep = 64

// memoryStats gives Redis's fields, with what they mean here: the dataset is
// what the eviction formula counts, the allocator is the pages.
func (s *session) memoryStats(c *engine.Call) {
	v := s.srv.look()
	m, peak := v.mem, s.srv.samples.peakBytes.Load()
	databases := v.ks.Databases
	used := 0
	for _, d := range databases {
		if d.Keys > 0 {
			used++
		}
	}
	out := c.Out
	num := func(name string, n int64) { out.BulkString(name); out.Int(n) }
	double := func(name string, f float64) { out.BulkString(name); out.Double(f) }

	out.Map(27 + used)
	num("peak.allocated", peak)
	num("total.allocated", v.used)
	num("startup.allocated", s.srv.samples.startupBytes)
	num("replication.backlog", s.srv.replicas.BacklogBytes())
	num("clients.slaves", 0)
	num("clients.normal", s.srv.clientBytes())
	num("cluster.links", 0)
	num("aof.buffer", 0)
	num("lua.caches", 0)
	num("functions.caches", 0)
	for i, d := range databases {
		if d.Keys == 0 {
			continue
		}
		out.BulkString("db." + strconv.Itoa(i))
		out.Map(3)
		num("overhead.hashtable.main", int64(d.Keys)*(m.Index+m.Handles)/max(m.Keys, 1))
		num("overhead.hashtable.expires", 0)
		num("overhead.hashtable.slot-to-keys", 0)
	}
	num("overhead.total", v.used-m.Dataset)
	num("keys.count", m.Keys)
	num("keys.bytes-per-key", max(v.used-s.srv.samples.startupBytes, 0)/max(m.Keys, 1))
	num("dataset.bytes", m.Dataset)
	double("dataset.percentage", percent(m.Dataset, v.used-s.srv.samples.startupBytes))
	double("peak.percentage", percent(v.used, peak))
	num("allocator.allocated", m.Used)
	num("allocator.active", m.Resident)
	num("allocator.resident", m.Resident)
	double("allocator-fragmentation.ratio", m.Fragmentation())
	num("allocator-fragmentation.bytes", m.Resident-m.Used)
	double("allocator-rss.ratio", 1)
	num("allocator-rss.bytes", 0)
	double("rss-overhead.ratio", float64(v.proc.RSS)/float64(max(m.Resident, 1)))
	num("rss-overhead.bytes", v.proc.RSS-m.Resident)
	double("fragmentation", float64(v.proc.RSS)/float64(max(v.used, 1)))
	num("fragmentation.bytes", v.proc.RSS-v.used)
}

func (s *session) memoryPages(c *engine.Call) {
	m := s.srv.ks.Memory()
	var b []byte
	line := func(name string, n int64) {
		b = append(strconv.AppendInt(append(append(b, name...), ": "...), n, 10), '\n')
	}
	line("resident", m.Resident)
	line("used", m.Used)
	line("dataset", m.Dataset)
	line("pages", m.Pages)
	line("free in pages", m.Free)
	line("large values", m.Large)
	line("handles", m.Handles)
	line("index", m.Index)
	line("eviction policy", m.Policy)
	line("pinned by replies", m.Pinned)
	line("clients and others", m.External)
	line("pending frees", m.Pending)
	c.Out.Verbatim("txt", string(b))
}

// Bounds above which the doctor has something to say, as in Redis.
const (
	doctorEmpty    = 5 << 20
	doctorPeak     = 1.5
	doctorFrag     = 1.4
	doctorFragMin  = 10 << 20
	doctorPerClien = 200 << 10
)

func (s *session) memoryDoctor(c *engine.Call) {
	c.Out.Verbatim("txt", s.srv.diagnose())
}

func (srv *Server) diagnose() string {
	v := srv.look()
	if v.used < doctorEmpty {
		return "There is too little data in memory to analyze. Retry when the cache has filled.\n"
	}
	report := ""
	find := func(wrong bool, text string) {
		if wrong {
			report += " * " + text + "\n\n"
		}
	}
	find(float64(srv.samples.peakBytes.Load()) > doctorPeak*float64(v.used),
		"Peak: peak memory use was more than 150% of current use. Free pages are released to the OS gradually; MEMORY PURGE releases them immediately.")
	find(v.mem.Fragmentation() > doctorFrag && v.mem.Resident-v.mem.Used > doctorFragMin,
		"Fragmentation: allocated pages take more than 140% of the size of their data. The server is compacting memory, which does not "+
			"evict keys. If fragmentation stays high, values are changing size faster than the server can compact memory.")
	find(v.proc.RSS-v.mem.Resident > doctorFragMin && float64(v.proc.RSS) > doctorFrag*float64(v.mem.Resident),
		"Runtime: the process uses much more memory than is needed for its keys and clients. Inspect /debug/pprof/heap on the HTTP port.")
	find(srv.clientBytes() > doctorPerClien*max(int64(srv.net.Len()), 1),
		"Clients: buffers average more than 200 KiB per client. The omem field of CLIENT LIST identifies "+
			"clients that are not reading their replies; maxmemory-clients limits the total.")
	if report == "" {
		return "No memory problems were found.\n"
	}
	return "Possible memory problems:\n\n" + report
}
