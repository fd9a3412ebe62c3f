package server

import (
	"time"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/internal/cpuwatch"
)

// cpuWork returns the counters from which package cpuwatch detects overload. It takes no stripes.
func (srv *Server) cpuWork() cpuwatch.Work {
	last, turns := srv.recorder.Last(), srv.throttle.Stats()
	return cpuwatch.Work{
		Network: srv.net.Stats(), Loops: srv.net.Loops(), Scripts: srv.scripts.SampleLoad(),
		QueuedForTurns: turns.Waiting, Turns: turns.Granted,
		Commands: float64(last[activity.Commands]),
		P50:      time.Duration(last[activity.P50]) * time.Microsecond,
	}
}
