package info

import (
	"cmp"
	"os"
	"runtime"
	"strconv"
	"sync"

	"github.com/cachedserver/cached/server/internal/process"
)

// These values cost a system call each and never change.
var (
	processID  = os.Getpid()
	systemName = sync.OnceValue(process.SystemName)
	executable = sync.OnceValues(os.Executable)
)

func (s *Snapshot) writeServer(f *fields) {
	srv := &s.Server
	f.text("redis_version", RedisVersion)
	f.text("redis_git_sha1", "00000000")
	f.text("redis_git_dirty", "0")
	f.text("redis_build_id", "0")
	f.text("redis_mode", choose(s.ClusterEnabled, "cluster", "standalone"))
	f.text("cached_version", srv.Version)
	f.text("os", systemName())
	f.ints("arch_bits", strconv.IntSize)
	f.text("monotonic_clock", "Go runtime")
	f.text("multiplexing_api", choose(srv.Loops == 0, "goroutines", "epoll"))
	f.text("go_version", runtime.Version())
	f.ints("process_id", processID)
	f.text("process_supervised", srv.Supervised)
	f.text("run_id", srv.RunID)
	if srv.Zone != "" {
		f.text("availability_zone", srv.Zone)
	}
	f.ints("tcp_port", srv.Port)
	f.ints("server_time_usec", s.Time.UnixMicro(), "uptime_in_seconds", s.Uptime(), "uptime_in_days", s.Uptime()/(24*3600))
	f.ints("hz", srv.Hz, "configured_hz", srv.Hz)
	f.ints("lru_clock", s.Time.Unix()&(1<<24-1))
	exe, _ := executable()
	f.text("executable", exe)
	f.text("config_file", srv.ConfigFile)
	f.text("io_threads_active", "0")
	f.ints("cached_event_loops", srv.Loops)
	for i, l := range srv.Listeners {
		f.text("listener"+strconv.Itoa(i), l)
	}
}

func (s *Snapshot) writeClients(f *fields) {
	c := &s.Clients
	f.ints("connected_clients", s.Network.Connected)
	f.zeros("cluster_connections")
	f.ints("maxclients", c.Max)
	f.ints("client_recent_max_input_buffer", c.LargestInput, "client_recent_max_output_buffer", c.LargestOutput)
	f.ints("blocked_clients", c.Blocked)
	f.ints("tracking_clients", c.Tracking, "clients_in_timeout_table", c.BlockedWithTimeout,
		"total_blocking_keys", c.BlockingKeys, "total_blocking_keys_on_nokey", c.BlockingKeysOnNoKey)
}

// writeCPU omits Redis's fields for the main thread, because cached has none.
func (s *Snapshot) writeCPU(f *fields) {
	f.float("used_cpu_sys", 6, s.Process.System.Seconds())
	f.float("used_cpu_user", 6, s.Process.User.Seconds())
	f.text("used_cpu_sys_children", "0.000000")
	f.text("used_cpu_user_children", "0.000000")
	f.text("cached_cpu_overload_source", cmp.Or(string(s.Overload), "none"))
	f.ints("cached_cpu_overloaded", flag(s.Overload != ""))
	f.float("cached_script_seconds_total", 6, s.ScriptTime.Seconds())
	h := &s.Handshakes
	f.ints("cached_tls_handshakes_waiting", h.Waiting, "cached_tls_handshakes_completed_total", h.Completed,
		"cached_tls_handshakes_failed_total", h.Failed, "cached_tls_handshakes_abandoned_total", h.Abandoned)
	f.float("cached_tls_handshake_busy_seconds_total", 6, h.Busy.Seconds())
	f.float("cached_tls_handshake_wait_seconds_total", 6, h.Waited.Seconds())
}
