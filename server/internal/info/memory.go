package info

import (
	"cmp"

	"github.com/cachedserver/cached/server/reserve"
)

// writeMemory reports used_memory, which maxmemory limits. The allocator_* fields and the ratios
// show how well the pages are filled.
func (s *Snapshot) writeMemory(f *fields) {
	m, peak := s.Store, s.PeakMemory
	overhead := m.Used - m.Stored()
	f.bytes("used_memory", m.Used)
	f.bytes("used_memory_rss", s.Process.RSS)
	f.bytes("used_memory_peak", peak)
	f.format("used_memory_peak_perc", "%.2f%%", percent(m.Used, peak))
	f.ints("used_memory_overhead", overhead, "used_memory_startup", s.StartupMemory, "used_memory_dataset", m.Stored())
	f.format("used_memory_dataset_perc", "%.2f%%", percent(m.Stored(), m.Used-s.StartupMemory))
	f.ints("allocator_allocated", m.Used, "allocator_active", m.Resident, "allocator_resident", m.Resident)
	f.bytes("total_system_memory", s.Memory.Machine)
	s.Memory.writeScripts(f)
	f.bytes("maxmemory", s.Memory.Max)
	f.text("maxmemory_policy", cmp.Or(s.Memory.DatabasePolicy, s.Memory.Policy))
	if s.Memory.DatabasePolicy != "" {
		f.text("cached_maxmemory_policy", s.Memory.Policy)
	}
	f.ratio("allocator_frag_ratio", m.Resident, m.Used)
	f.ints("allocator_frag_bytes", m.Resident-m.Used)
	f.text("allocator_rss_ratio", "1.00")
	f.zeros("allocator_rss_bytes")
	f.ratio("rss_overhead_ratio", s.Process.RSS, m.Resident)
	f.ints("rss_overhead_bytes", s.Process.RSS-m.Resident)
	f.ratio("mem_fragmentation_ratio", s.Process.RSS, m.Used)
	f.ints("mem_fragmentation_bytes", s.Process.RSS-m.Used)
	f.zeros("mem_not_counted_for_evict", "mem_replication_backlog", "mem_total_replication_buffers", "mem_clients_slaves")
	f.ints("mem_clients_normal", s.Memory.ClientBuffers)
	f.zeros("mem_cluster_links", "mem_aof_buffer")
	f.text("mem_allocator", "cached-pages")
	f.zeros("active_defrag_running")
	f.ints("lazyfree_pending_objects", m.Gone, "lazyfreed_objects", m.Freed)
	f.ints("cached_memory_external", m.External, "cached_memory_live", m.Live, "cached_memory_floor", m.Floor, "cached_memory_protected", m.Protected)
	f.format("cached_memory_protected_ratio", "%.4f", m.ProtectedRatio)
	c := m.Compression
	f.ints("cached_compression_values", c.Values, "cached_compression_original_bytes", c.PlainBytes,
		"cached_compression_saved_bytes", c.Saved, "cached_compression_hot_bytes", c.HotBytes,
		"cached_compression_dictionaries", c.Dictionaries, "cached_compression_overhead_bytes", c.Overhead)
	for class, bytes := range m.Accounts {
		name := reserve.Class(class).String()
		f.ints("mem_account_"+name, bytes)
	}
	r := m.Reservations
	f.ints("cached_reservations", r.Reservations, "cached_reservations_waiting", r.Waiting, "cached_reservation_overdraft_bytes", r.Overdraft,
		"cached_reservation_waits_total", r.Waits, "cached_reservation_timeouts_total", r.Timeouts)
}

// bytesPerState is the approximate size of a Lua state that has not run a script.
const bytesPerState = 150 << 10

func (m *Memory) writeScripts(f *fields) {
	vm := int64(m.LuaStates * bytesPerState)
	f.bytes("used_memory_lua", vm)
	f.ints("used_memory_vm_eval", vm, "used_memory_scripts_eval", m.ScriptBytes, "number_of_cached_scripts", m.Scripts,
		"number_of_functions", m.Functions, "number_of_libraries", m.Libraries, "used_memory_vm_functions", 0)
	f.bytes("used_memory_vm_total", vm)
	f.ints("used_memory_functions", m.FunctionBytes)
	f.bytes("used_memory_scripts", int64(m.ScriptBytes+m.FunctionBytes))
}
