package server

import (
	"runtime"
	"time"

	"github.com/cachedserver/cached/server/store"
)

// Background compression rests for a multiple of the time that it has worked. It takes at most a quarter of
// one core while it saves memory, and about 1% while it does not. On incompressible data, a slice is a single step.
const (
	productiveRest   = 3
	unproductiveRest = 90 * slice
	// longestSlice covers the longest value. A slice that seems longer was waiting for a CPU or a lock.
	longestSlice = 4 * slice
)

func (srv *Server) adoptCompression() error {
	mode := store.CompressionOff
	if srv.config.Bool("value-compression") {
		if mode = store.CompressionOn; srv.config.Bool("value-compression-forced") {
			mode = store.CompressionForced
		}
	}
	srv.ks.SetCompression(mode, srv.now().UnixMilli())
	return nil
}

// compressionPacer keeps background compression within its CPU budget.
type compressionPacer struct {
	restUntil time.Time
	status    store.CompressStatus
}

// run compresses for one slice, unless it is resting. It reports whether it should be called again soon.
func (p *compressionPacer) run(srv *Server) (more bool) {
	if srv.ks.Compression() == store.CompressionOff || srv.loads() {
		return false
	}
	if began := time.Now(); !began.Before(p.restUntil) {
		pause := productiveRest * min(p.work(srv), longestSlice)
		if p.status == store.CompressUnproductive || p.status == store.CompressWasted {
			pause = unproductiveRest
		}
		// A late wake-up shortens the next rest, so that the cron's granularity does not reduce the budget.
		p.restUntil = time.Now().Add(pause - min(began.Sub(p.restUntil), rest))
	}
	return p.status == store.CompressProductive
}

// work runs the steps of one slice and returns their duration. Other goroutines may run between the steps.
func (p *compressionPacer) work(srv *Server) (worked time.Duration) {
	for now := srv.now().UnixMilli(); ; runtime.Gosched() {
		began := time.Now()
		p.status = srv.ks.CompressStep(now)
		if worked += time.Since(began); p.status == store.CompressIdle || p.status == store.CompressWasted || worked >= slice {
			return worked
		}
	}
}
