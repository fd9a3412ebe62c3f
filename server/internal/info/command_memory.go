package info

import (
	"runtime/debug"
	"strconv"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/store"
)

// Footprint is the input of MEMORY STATS and MEMORY DOCTOR.
type Footprint struct {
	Usage
	ClientBuffers, Backlog int64 // bytes
	Connections            int
}

// MemoryHandler runs MEMORY.
type MemoryHandler struct {
	Keyspace *store.Keyspace
	Node     interface{ Footprint() *Footprint }
}

// MemoryCommands returns the rows of MEMORY, except for MEMORY USAGE, which is a data command.
func MemoryCommands() []admin.Command[MemoryHandler] {
	return []admin.Command[MemoryHandler]{
		{Command: command.Command{
			Name: "MEMORY", Group: "server", Since: "4.0.0", Complexity: "Depends on subcommand.",
			Summary: "Reports memory usage.",
		}, Subcommands: []admin.Command[MemoryHandler]{
			{Command: command.Command{
				Name: "DOCTOR", Group: "server", Since: "4.0.0", Complexity: "O(1)",
				Summary: "Diagnoses problems with memory usage.",
				Tips:    []string{admin.TipVaries, admin.TipAllShards, admin.TipSpecial},
			}, Run: MemoryHandler.doctor},
			{Command: command.Command{
				Name: "MALLOC-STATS", Group: "server", Since: "4.0.0", Complexity: "O(1)",
				Summary: "Returns allocator statistics for the memory pages that store values.",
				Tips:    []string{admin.TipVaries, admin.TipAllShards, admin.TipSpecial},
			}, Run: MemoryHandler.pages},
			{Command: command.Command{
				Name: "PURGE", Group: "server", Since: "4.0.0", Complexity: "O(1)",
				Summary: "Releases free memory to the operating system.",
				Flags:   command.Unbounded, Tips: []string{admin.TipAllShards, admin.TipAllSucceeded},
			}, Run: MemoryHandler.purge},
			{Command: command.Command{
				Name: "STATS", Group: "server", Since: "4.0.0", Complexity: "O(1)",
				Summary: "Returns memory usage by component.",
				Tips:    []string{admin.TipVaries, admin.TipAllShards, admin.TipSpecial},
			}, Run: MemoryHandler.stats},
		}},
	}
}

func (h MemoryHandler) purge(c *engine.Call) {
	for h.Keyspace.Maintain(purgeStep) {
	}
	h.Keyspace.ReleaseRetainedRuns()
	debug.FreeOSMemory()
	c.Out.OK()
}

// purgeStep limits the work done while a stripe is held.
const purgeStep = 64

// stats replies with Redis's fields. The dataset is the memory that eviction counts, and the
// allocator fields describe the pages.
func (h MemoryHandler) stats(c *engine.Call) {
	u := h.Node.Footprint()
	m, peak := u.Store, u.PeakMemory
	databases := u.Keyspace.Databases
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
	num("total.allocated", u.Store.Used)
	num("startup.allocated", u.StartupMemory)
	num("replication.backlog", u.Backlog)
	num("clients.slaves", 0)
	num("clients.normal", u.ClientBuffers)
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
	num("overhead.total", u.Store.Used-m.Stored())
	num("keys.count", m.Keys)
	num("keys.bytes-per-key", max(u.Store.Used-u.StartupMemory, 0)/max(m.Keys, 1))
	num("dataset.bytes", m.Stored())
	double("dataset.percentage", percent(m.Stored(), u.Store.Used-u.StartupMemory))
	double("peak.percentage", percent(u.Store.Used, peak))
	num("allocator.allocated", m.Used)
	num("allocator.active", m.Resident)
	num("allocator.resident", m.Resident)
	double("allocator-fragmentation.ratio", m.Fragmentation())
	num("allocator-fragmentation.bytes", m.Resident-m.Used)
	double("allocator-rss.ratio", 1)
	num("allocator-rss.bytes", 0)
	double("rss-overhead.ratio", float64(u.Process.RSS)/float64(max(m.Resident, 1)))
	num("rss-overhead.bytes", u.Process.RSS-m.Resident)
	double("fragmentation", float64(u.Process.RSS)/float64(max(u.Store.Used, 1)))
	num("fragmentation.bytes", u.Process.RSS-u.Store.Used)
}

func (h MemoryHandler) pages(c *engine.Call) {
	m := h.Keyspace.Memory()
	var b []byte
	line := func(name string, n int64) {
		b = append(strconv.AppendInt(append(append(b, name...), ": "...), n, 10), '\n')
	}
	line("resident", m.Resident)
	line("used", m.Used)
	line("dataset", m.Stored())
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

// Thresholds of MEMORY DOCTOR, as in Redis.
const (
	doctorEmpty     = 5 << 20
	doctorPeak      = 1.5
	doctorFrag      = 1.4
	doctorFragMin   = 10 << 20
	doctorPerClient = 200 << 10
)

func (h MemoryHandler) doctor(c *engine.Call) {
	c.Out.Verbatim("txt", h.Node.Footprint().diagnose())
}

func (u *Footprint) diagnose() string {
	if u.Store.Used < doctorEmpty {
		return "There is too little data in memory to analyze. Retry when the cache has filled.\n"
	}
	report := ""
	find := func(wrong bool, text string) {
		if wrong {
			report += " * " + text + "\n\n"
		}
	}
	find(float64(u.PeakMemory) > doctorPeak*float64(u.Store.Used),
		"Peak: peak memory use was more than 150% of current use. Free pages are released to the OS gradually; MEMORY PURGE releases them immediately.")
	find(u.Store.Fragmentation() > doctorFrag && u.Store.Resident-u.Store.Used > doctorFragMin,
		"Fragmentation: allocated pages take more than 140% of the size of their data. The server is compacting memory, which does not "+
			"evict keys. If fragmentation stays high, values are changing size faster than the server can compact memory.")
	find(u.Process.RSS-u.Store.Resident > doctorFragMin && float64(u.Process.RSS) > doctorFrag*float64(u.Store.Resident),
		"Runtime: the process uses much more memory than is needed for its keys and clients. Inspect /debug/pprof/heap on the HTTP port.")
	find(u.ClientBuffers > doctorPerClient*max(int64(u.Connections), 1),
		"Clients: buffers average more than 200 KiB per client. The omem field of CLIENT LIST identifies "+
			"clients that are not reading their replies; maxmemory-clients limits the total.")
	if report == "" {
		return "No memory problems were found.\n"
	}
	return "Possible memory problems:\n\n" + report
}
