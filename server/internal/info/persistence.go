package info

import (
	"cmp"
	"fmt"
	"time"

	"github.com/cachedserver/cached/internal/retention"
)

func (s *Snapshot) writePersistence(f *fields) {
	p := &s.Persistence
	f.ints("loading", flag(p.Loading))
	f.zeros("async_loading")
	if p.Loading {
		p.Load.write(f)
	}
	f.zeros("current_cow_peak", "current_cow_size", "current_cow_size_age")
	f.text("current_fork_perc", "0.00")
	saves := p.Saves
	f.ints("current_save_keys_processed", p.Keys, "current_save_keys_total", p.TotalKeys,
		"rdb_changes_since_last_save", p.Changes, "rdb_bgsave_in_progress", flag(saves.Running),
		"rdb_last_save_time", p.LastSave.Unix())
	f.text("rdb_last_bgsave_status", status(saves.Failures > 0))
	f.ints("cached_last_save_partial", flag(p.Partial))
	f.ints("rdb_last_bgsave_time_sec", seconds(saves.Took), "rdb_current_bgsave_time_sec", seconds(saves.Lasting),
		"rdb_saves", saves.Count, "rdb_last_cow_size", saves.Kept,
		"rdb_last_load_keys_expired", p.Load.Expired, "rdb_last_load_keys_loaded", p.Load.Keys,
		"cached_last_load_keys_left_out", p.Load.LeftOut)
	p.writeAOF(f)
	f.text("encryption_key", cmp.Or(p.EncryptionKey, "none"))
	f.ints("encryption_older_files", p.OlderFiles)
	if len(p.CacheDatabases) > 0 {
		f.text(retention.CacheField, retention.FormatDatabases(p.CacheDatabases))
	}
}

func (p *Persistence) writeAOF(f *fields) {
	r := p.Rewrites
	enabled := p.AppendOnly || p.WAL
	f.ints("aof_enabled", flag(enabled), "aof_rewrite_in_progress", flag(r.Running), "aof_rewrite_scheduled", flag(r.Scheduled),
		"aof_last_rewrite_time_sec", seconds(r.Took), "aof_current_rewrite_time_sec", seconds(r.Lasting))
	f.text("aof_last_bgrewrite_status", status(r.Failures > 0))
	f.ints("aof_rewrites", r.Count, "aof_rewrites_consecutive_failures", r.Failures)
	f.text("aof_last_write_status", status(p.Failing))
	f.ints("aof_last_cow_size", r.Kept)
	f.zeros("module_fork_in_progress", "module_fork_last_cow_size")
	if p.AppendOnly {
		f.ints("aof_current_size", p.Base+p.Grown, "aof_base_size", p.Base)
		f.zeros("aof_pending_rewrite", "aof_buffer_length", "aof_pending_bio_fsync", "aof_delayed_fsync")
	}
}

func (l *Load) write(f *fields) {
	total, done := l.Total, l.Done
	spent := time.Since(time.UnixMilli(l.Began)).Seconds()
	eta := int64(-1)
	if done > 0 {
		eta = int64(spent * float64(total-done) / float64(done))
	}
	f.ints("loading_start_time", l.Began/1000, "loading_total_bytes", total, "loading_loaded_bytes", done)
	f.text("loading_loaded_perc", fmt.Sprintf("%.2f", percent(done, total)))
	f.ints("loading_eta_seconds", eta)
}
