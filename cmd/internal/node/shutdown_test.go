package node

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/server/network"
)

func TestShutdownDeadline(t *testing.T) {
	for name, tc := range map[string]struct {
		drain, save, want time.Duration
		hangs             bool
	}{
		"a hang is aborted":                       {hangs: true, want: shutdownGrace},
		"drain-timeout is respected":              {drain: time.Hour, hangs: true, want: time.Hour + shutdownGrace},
		"a slow save completes":                   {save: time.Hour, want: time.Hour},
		"a stalled save is aborted":               {save: time.Minute, hangs: true, want: time.Minute + shutdownGrace},
		"progress does not shorten drain-timeout": {drain: time.Hour, save: time.Minute, hangs: true, want: time.Hour + shutdownGrace},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log, stacks strings.Builder
				var written atomic.Int64
				c := closers{patience: tc.drain, progress: written.Load, drainProgress: noProgress, logger: slog.New(slog.NewTextHandler(&log, nil)), stacks: &stacks}
				start := time.Now()
				c.add("save", func(context.Context) error {
					for time.Since(start) < tc.save {
						time.Sleep(shutdownGrace / 2)
						written.Add(1)
					}
					if tc.hangs {
						<-t.Context().Done()
					}
					return nil
				})
				err := c.close()
				if took := time.Since(start); errors.Is(err, errShutdownDeadline) != tc.hangs || took < tc.want || took > tc.want+progressInterval {
					t.Errorf("close returned %v after %v, want %v", err, took, tc.want)
				}
				if strings.Contains(log.String(), "step=save") != tc.hangs || strings.Contains(stacks.String(), "TestShutdownDeadline") != tc.hangs {
					t.Errorf("log: %s\nstacks: %s", &log, &stacks)
				}
			})
		})
	}
}

func TestResyncProgressRestartsTheDrainTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent atomic.Int64
		c := closers{patience: time.Minute, progress: noProgress, drainProgress: sent.Load, logger: slog.New(slog.DiscardHandler), stacks: new(strings.Builder)}
		c.add("reply to clients", func(ctx context.Context) error {
			if ctx.Err() != nil {
				t.Error("the resync used up the timeout of the next step")
			}
			return nil
		})
		c.add("drain", func(context.Context) error {
			for range 10 {
				sent.Add(1)
				time.Sleep(50 * time.Second)
			}
			return nil
		})
		if err := c.close(); err != nil {
			t.Error(err)
		}
	})
}

func TestADrainTimeoutDoesNotHideAFailedSave(t *testing.T) {
	timeout := errors.Join(errors.Join(network.ErrClosed, context.DeadlineExceeded), nil)
	if !onlyTimedOut(timeout) {
		t.Error("a drain timeout counts as a failure")
	}
	if onlyTimedOut(errors.Join(timeout, errors.New("disk full"))) {
		t.Error("a failed save counts as a drain timeout")
	}
}
