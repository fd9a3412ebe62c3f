package backup

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cmd/internal/progress"
)

// Progress is how far something is. Any goroutine may look.
type Progress struct {
	Verb string // what is done to keys: "copied"

	Parts, Begun, Done atomic.Int64 // partitions
	Total, Keys        atomic.Int64 // keys of those that were begun, and those of them that are done
}

const (
	barCells  = 32
	drawEvery = 100 * time.Millisecond
	sayEvery  = 10 * time.Second
)

// Show shows it until stop is called: as a bar on a terminal, by a line now and then elsewhere.
func (p *Progress) Show(out io.Writer, terminal bool) (stop func()) {
	quit := make(chan struct{})
	var work sync.WaitGroup
	work.Go(func() {
		every := sayEvery
		if terminal {
			every = drawEvery
		}
		tick := time.NewTicker(every)
		defer tick.Stop()
		for began := time.Now(); ; {
			select {
			case <-quit:
				if terminal {
					fmt.Fprint(out, "\r\x1b[K")
				}
				return
			case <-tick.C:
			}
			if terminal {
				fmt.Fprintf(out, "\r\x1b[K%s %s", progress.Bar(p.share(), barCells), p.line(time.Since(began)))
			} else {
				fmt.Fprintln(out, p.line(time.Since(began)))
			}
		}
	})
	return func() {
		close(quit)
		work.Wait()
	}
}

// reset discards the progress of a failed attempt.
func (p *Progress) reset() {
	for _, n := range []*atomic.Int64{&p.Begun, &p.Done, &p.Total, &p.Keys} {
		n.Store(0)
	}
}

// share is how much is done. Partitions that were not begun are taken to be like the others.
func (p *Progress) share() float64 {
	total := float64(p.Total.Load()) * float64(p.Parts.Load())
	if total == 0 {
		return 0
	}
	return min(float64(p.Keys.Load())*float64(p.Begun.Load())/total, 1)
}

func (p *Progress) line(took time.Duration) string {
	return fmt.Sprintf("%3.0f %%  %d of %d partitions done, %d keys %s in %s", 100*p.share(), p.Done.Load(), p.Parts.Load(), p.Keys.Load(), p.Verb, took.Round(time.Second))
}
