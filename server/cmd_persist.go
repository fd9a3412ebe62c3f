package server

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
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

func one(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
