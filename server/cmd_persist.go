package server

import (
	"cmp"
	"fmt"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/persist"
)

func (s *session) save(c *engine.Call) {
	part, err := s.srv.disk.Save()
	if err == nil && part != "" {
		c.Out.Simple("PARTIAL " + part + " were written: this node has no replicas of the other partitions")
		return
	}
	replyDone(c.Out, errDisk(err))
}

func replyDone(out *protocol.Writer, err error) {
	if err != nil {
		out.Error(err)
		return
	}
	out.OK()
}

func (s *session) bgSave(c *engine.Call) {
	if len(c.Args) == 2 && !argv.Is(c.Args[1], "SCHEDULE") {
		c.Out.Error(protocol.ErrSyntax)
		return
	}
	scheduled, err := s.srv.disk.BGSave(len(c.Args) == 2)
	switch {
	case err != nil:
		c.Out.Error(errDisk(err))
	case scheduled:
		c.Out.Simple("Background saving scheduled")
	default:
		c.Out.Simple("Background saving started")
	}
}

func (s *session) lastSave(c *engine.Call) { c.Out.Int(s.srv.disk.LastSave().Unix()) }

func (s *session) bgRewriteAOF(c *engine.Call) {
	scheduled, err := s.srv.disk.Rewrite()
	switch {
	case err != nil:
		c.Out.Error(errDisk(err))
	case scheduled:
		c.Out.Simple("Background append only file rewriting scheduled")
	default:
		c.Out.Simple("Background append only file rewriting started")
	}
}

// debugReload is how tests see that what is written is what is read. Others are
// told LOADING meanwhile.
func (s *session) debugReload(c *engine.Call) {
	save, flush, merge := true, true, false
	for _, word := range c.Args[2:] {
		switch {
		case argv.Is(word, "NOSAVE"):
			save = false
		case argv.Is(word, "NOFLUSH"):
			flush = false
		case argv.Is(word, "MERGE"):
			merge = true
		default:
			c.Out.Error(protocol.ErrSyntax)
			return
		}
	}
	switch {
	case s.srv.shards != nil:
		c.Out.Error(errReloadPast)
	case !flush && !merge && len(s.srv.scripts.Libraries()) > 0:
		c.Out.Error(errLoadFailed) // the libraries exist already
	default:
		replyDone(c.Out, errDisk(s.srv.disk.Reload(save, flush)))
	}
}

func (s *session) debugLoadLog(c *engine.Call) { replyDone(c.Out, errDisk(s.srv.disk.ReloadAOF())) }

// persistence tells of snapshots and the append-only file.
func (v *infoView) persistence(f *fields) {
	i, p := v.srv.disk.Info(), v.srv.disk.Progress()
	f.ints("loading", one(i.Loading))
	f.zeros("async_loading")
	if i.Loading {
		loadingInfo(f, p)
	}
	f.zeros("current_cow_peak", "current_cow_size", "current_cow_size_age")
	f.text("current_fork_perc", "0.00")
	s := i.Saves
	f.ints("current_save_keys_processed", i.Keys, "current_save_keys_total", i.TotalKeys,
		"rdb_changes_since_last_save", i.Changes, "rdb_bgsave_in_progress", one(s.Running),
		"rdb_last_save_time", i.LastSave.Unix())
	f.text("rdb_last_bgsave_status", status(s.Failures > 0))
	f.ints("cached_last_save_partial", one(i.Partial))
	f.ints("rdb_last_bgsave_time_sec", seconds(s.Took), "rdb_current_bgsave_time_sec", seconds(s.Lasting),
		"rdb_saves", s.Count, "rdb_last_cow_size", s.Kept,
		"rdb_last_load_keys_expired", p.Expired.Load(), "rdb_last_load_keys_loaded", p.Keys.Load(),
		"cached_last_load_keys_left_out", p.LeftOut.Load())
	v.appendOnly(f, &i)
	f.text("encryption_key", cmp.Or(v.srv.encryption.Ring().Keys().ID(), "none"))
	f.ints("encryption_older_files", v.srv.encryption.OutdatedFiles())
}

func (v *infoView) appendOnly(f *fields, i *persist.Info) {
	r := i.Rewrites
	enabled := i.AppendOnly || v.srv.clustered() && v.srv.config.Bool("appendonly")
	f.ints("aof_enabled", one(enabled), "aof_rewrite_in_progress", one(r.Running), "aof_rewrite_scheduled", one(r.Scheduled),
		"aof_last_rewrite_time_sec", seconds(r.Took), "aof_current_rewrite_time_sec", seconds(r.Lasting))
	f.text("aof_last_bgrewrite_status", status(r.Failures > 0))
	f.ints("aof_rewrites", r.Count, "aof_rewrites_consecutive_failures", r.Failures)
	f.text("aof_last_write_status", status(i.Failing))
	f.ints("aof_last_cow_size", r.Kept)
	f.zeros("module_fork_in_progress", "module_fork_last_cow_size")
	if i.AppendOnly {
		f.ints("aof_current_size", i.Base+i.Grown, "aof_base_size", i.Base)
		f.zeros("aof_pending_rewrite", "aof_buffer_length", "aof_pending_bio_fsync", "aof_delayed_fsync")
	}
}

// loadingInfo tells how far the reading is.
func loadingInfo(f *fields, p *persist.Progress) {
	total, done := p.Total.Load(), p.Done.Load()
	spent := time.Since(time.UnixMilli(p.Began.Load())).Seconds()
	eta := int64(-1)
	if done > 0 {
		eta = int64(spent * float64(total-done) / float64(done))
	}
	f.ints("loading_start_time", p.Began.Load()/1000, "loading_total_bytes", total, "loading_loaded_bytes", done)
	f.text("loading_loaded_perc", fmt.Sprintf("%.2f", percent(done, total)))
	f.ints("loading_eta_seconds", eta)
}

// seconds are whole ones; -1 for a time that is not there.
func seconds(d time.Duration) int64 { return int64(d / time.Second) }

func status(failed bool) string {
	if failed {
		return "err"
	}
	return "ok"
}

func one(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
