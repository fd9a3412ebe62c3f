package network

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// hurry lets time pass for the server, and has it sweep, until the test ends.
func (w *world) hurry() {
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stop:
				return
			case <-time.After(10 * time.Millisecond):
				w.late.Add(int64(stallTime))
				w.srv.sweep()
			}
		}
	}()
	w.Cleanup(func() { close(stop); <-stopped })
}

func echo(i int) string { return fmt.Sprintf("%05d", i) + strings.Repeat("e", 9995) }

// echoes is a pipeline of n commands of 10 KB, each with a reply of its own.
func echoes(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "*2\r\n$4\r\nECHO\r\n$10000\r\n%s\r\n", echo(i))
	}
	return b.String()
}

func (c *client) wantEchoes(from, to int) {
	c.Helper()
	for i := from; i < to; i++ {
		c.want("$10000", echo(i))
	}
}

// longPipeline is more than the sockets and Unread hold together.
const longPipeline = 4000

func backlogLimits() Limits {
	l := DefaultLimits()
	l.Unread = 64 << 10
	return l
}

func TestAPipelineThatIsWrittenWholeBeforeAnythingIsReadIsAnswered(t *testing.T) {
	suite.Extended(t)
	pipeline := echoes(longPipeline)
	eachPathWith(t, backlogLimits(), func(w *world) {
		w.toy.backlogs.Store(true)
		w.hurry()
		c := w.dial()
		c.send("%s", pipeline)
		if n := w.only().InputSize(); n < len(pipeline)/4 {
			t.Errorf("%d of %d bytes wait: the pipeline is too short for this test", n, len(pipeline))
		}
		w.dial().ping()
		c.wantEchoes(0, longPipeline)
		c.ping()
		w.eventually("the backlog is freed", func() bool { return w.held.Load() < 1<<20 })

		c.send("%s", pipeline)
		w.must(c.halfClose())
		c.wantEchoes(0, longPipeline)
		if rest := c.wantClosed(); rest != "" {
			t.Errorf("%.40q follows the last reply", rest)
		}
	})
}

// TestAClientThatReadsALittleAndWritesOnStallsAgain leaves fewer replies unread than Unread, but too many to be served.
func TestAClientThatReadsALittleAndWritesOnStallsAgain(t *testing.T) {
	suite.Extended(t)
	pipeline := echoes(longPipeline)
	eachPath(t, func(w *world) {
		w.toy.backlogs.Store(true)
		w.hurry()
		c := w.dial()
		c.send("%s", pipeline)
		const little = 250
		c.wantEchoes(0, little)
		c.send("%s", pipeline)
		c.wantEchoes(little, longPipeline)
		c.wantEchoes(0, longPipeline)
	})
}

func TestABacklogIsBounded(t *testing.T) {
	one, all := backlogLimits(), backlogLimits()
	one.QueryBuffer, all.PartialTotal = 1<<20, 1<<20
	pipeline := echoes(longPipeline)
	for want, limits := range map[error]Limits{ErrInputLimit: one, ErrInputTotal: all} {
		eachPathWith(t, limits, func(w *world) {
			w.toy.backlogs.Store(true)
			w.hurry()
			w.dial().push("%s", pipeline)
			w.eventually("it is closed", func() bool { return w.toy.closed.Load() == 1 })
			if err := w.toy.reason(); !errors.Is(err, want) {
				t.Errorf("closed for %v, want %v", err, want)
			}
			if most := w.most.Load(); most > 4<<20 {
				t.Errorf("%d bytes were held", most)
			}
			if !strings.Contains(w.log.String(), "pipeline") {
				t.Errorf("log: %q", w.log)
			}
		})
	}
}

func TestAClientThatTheHandlerDoesNotAllowHasNoBacklog(t *testing.T) {
	pipeline := echoes(longPipeline)
	eachPathWith(t, backlogLimits(), func(w *world) {
		w.hurry()
		c := w.dial()
		go c.push("%s", pipeline)
		w.settledAt()
		c.wantEchoes(0, longPipeline)
		if most := w.most.Load(); most > 4<<20 {
			t.Errorf("%d bytes were held", most)
		}
	})
}
