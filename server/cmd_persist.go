package server

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/internal/persistence"
)

func replyDone(out *protocol.Writer, err error) {
	if err != nil {
		out.Error(err)
		return
	}
	out.OK()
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
		c.Out.Error(persistence.ErrLoadFailed) // the libraries exist already
	default:
		replyDone(c.Out, persistence.ErrDisk(s.srv.disk.Reload(save, flush)))
	}
}

func (s *session) debugLoadLog(c *engine.Call) {
	replyDone(c.Out, persistence.ErrDisk(s.srv.disk.ReloadAOF()))
}

func one(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
