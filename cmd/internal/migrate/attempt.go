package migrate

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/internal/bytesize"
	"github.com/cachedserver/cached/internal/retention"
)

// attempt is one full copy and the commands that follow it.
type attempt struct {
	*migration
	ctx  context.Context
	fail context.CancelCauseFunc // ends the attempt; the first cause is kept

	source  *source
	target  *target
	replay  *replayer
	skipped skippedKeys
	stale   staleKeys

	keyFinder *node // a connection to the source for the replayer

	began    time.Time
	copied   atomic.Int64 // keys
	writes   writeCounter // only with WritersStopped
	caughtUp bool         // at least once
}

// attempt runs one attempt, and reports whether the target caught up during it.
func (m *migration) attempt(ctx context.Context) (caughtUp bool, err error) {
	a := &attempt{migration: m}
	a.ctx, a.fail = context.WithCancelCause(ctx)
	defer a.fail(nil)
	if !m.claimed {
		if err := m.checkAccess(); err != nil {
			return false, a.withCutoverObstacle(err)
		}
	}
	if a.source, err = m.openSource(); isPermanent(err) {
		return false, err
	} else if err != nil {
		return false, fmt.Errorf("cannot use the source: %w", err)
	}
	defer a.source.close()
	a.keyFinder = &node{addr: a.source.Addr, dial: a.source.Dial}
	defer a.keyFinder.close()
	if !m.Scan && !m.claimed {
		m.inspectSource(a.source)
	}
	if a.target, err = m.openTarget(a.ctx); err != nil {
		return false, fmt.Errorf("cannot use the target: %w", err)
	}
	defer a.target.close()
	if err := a.checkCutover(); err != nil {
		return false, err
	}
	if !m.Scan && !m.claimed {
		if err := a.checkSharedSource(); err != nil {
			return false, err
		}
	}
	if err := a.prepareTarget(); err != nil {
		return false, err
	}
	a.began = time.Now()
	m.printf("Copying %d keys (about %s) from %s to %s.", a.source.keys, bytesize.Format(a.source.bytes), a.source.Addr, a.target.addr)
	for _, db := range m.Databases.Sources() {
		m.printf("Database %d of the source becomes database %d of the target.", db, m.Databases.Target(db))
	}
	if len(a.source.others) > 0 {
		m.printf("The source's keys in %s are not copied.", retention.NameDatabases(a.source.others))
	}
	if omitted := a.source.seed.omitted; len(omitted) > 0 {
		m.printf("The source's cache in %s is not copied, and stays empty on the target.", retention.NameDatabases(omitted))
	}
	a.replay = newReplayer(a)
	defer a.replay.stopTracking()
	if m.Scan {
		return false, a.copyByScan()
	}
	m.printf("Until the cutover, the TTLs of the copied keys are extended by about 1,400 years.")
	overflows := a.source.watchOverflows()
	if err = a.replicate(); err != nil && !isPermanent(err) && ctx.Err() == nil {
		err = overflows.explain(a.source, err)
	}
	return a.caughtUp, err
}

// replicate runs the links until the cutover or the first failure.
func (a *attempt) replicate() error {
	var work sync.WaitGroup
	work.Go(a.replay.flushPeriodically)
	work.Go(a.openLinks)
	err := a.follow()
	a.fail(err)
	work.Wait()
	a.closeLinks()
	if err != nil {
		return context.Cause(a.ctx)
	}
	return nil
}

// follow reports progress and serves the operator's requests.
func (a *attempt) follow() error {
	if err := a.awaitSnapshots(); err != nil {
		return err
	}
	took := time.Since(a.began)
	a.printf("Copied %d keys in %v (%.0f per second).", a.copied.Load(), took.Round(time.Millisecond), float64(a.copied.Load())/took.Seconds())
	for !a.caughtUp {
		lag, err := a.monitor()
		if err != nil {
			return err
		}
		a.caughtUp = lag < a.MaxPause/2
	}
	if a.AutoCutover {
		return a.cutOverOnce()
	}
	a.printf("The target has caught up. Type %q to compare the data, or type %q to compare the data and then cut over.", Compare, Cutover)
	for {
		select {
		case <-a.ctx.Done():
			return context.Cause(a.ctx)
		case <-time.After(time.Second):
			if _, err := a.monitor(); err != nil {
				return err
			}
		case request := <-a.Requests:
			if done, err := a.serve(request); done || err != nil {
				return err
			}
		}
	}
}

func (a *attempt) awaitSnapshots() error {
	for shown := time.Now(); !a.source.loaded(); {
		if err := sleep(a.ctx, 10*time.Millisecond); err != nil {
			return err
		}
		if err := a.checkLinks(); err != nil {
			return err
		}
		if time.Since(shown) < time.Second {
			continue
		}
		shown = time.Now()
		a.showCopyProgress()
		if err := a.checkHealth(); a.ends(err) {
			return err
		}
	}
	return nil
}

func (a *attempt) showCopyProgress() {
	n := a.copied.Load()
	a.Progress(fmt.Sprintf("copying: %d of about %d keys, %.0f per second", n, a.source.keys, float64(n)/time.Since(a.began).Seconds()))
}

// monitor checks both sides and shows the lag, which is the time that the target needs to reach
// the source's current offsets. It waits for at most one second.
func (a *attempt) monitor() (lag time.Duration, err error) {
	const unknown = time.Duration(1<<63 - 1)
	if err := a.checkHealth(); a.ends(err) {
		return 0, err
	}
	began := time.Now()
	behind, err := a.catchUp(time.Second)
	if lag = time.Since(began); err == nil {
		err = recopier{attempt: a, timeout: time.Second}.recopyStale()
	}
	switch {
	case a.ends(err):
		return 0, err
	case errors.Is(err, errBehind):
		a.Progress(fmt.Sprintf("replicating: %d commands replayed, lag over 1s (%d bytes behind)", a.replay.count.Load(), behind))
		return unknown, nil
	case err != nil:
		a.Progress(fmt.Sprintf("replicating: lag unknown: %v", err))
		return unknown, sleep(a.ctx, time.Second)
	}
	a.Progress(fmt.Sprintf("replicating: %d commands replayed, lag %v (%d bytes behind)", a.replay.count.Load(), lag.Round(time.Millisecond), behind))
	return lag, nil
}

func (a *attempt) checkHealth() error {
	if err := a.checkCopy(); err != nil {
		return err
	}
	if err := a.source.checkTopology(); err != nil {
		return err
	}
	return a.watchPrimaries()
}

// checkCopy returns an error if the target has lost part of the copy.
func (a *attempt) checkCopy() error {
	if err := a.target.evictions.check(); err != nil {
		return err
	}
	return a.replay.exclusively(a.checkMarker)
}

// ends reports whether err ends the attempt. Other errors, such as a failed query to the source,
// leave the copy intact.
func (a *attempt) ends(err error) bool {
	return err != nil && (isPermanent(err) || a.ctx.Err() != nil)
}

// serve handles a request, and reports whether the migration is complete.
func (a *attempt) serve(request Request) (done bool, err error) {
	if addr, ok := request.Ignored(); ok {
		a.ignore(addr)
		return false, nil
	}
	if request == Cutover {
		err = a.cutOver()
	} else {
		_, err = a.compare()
	}
	switch {
	case err == nil:
		return request == Cutover, nil
	case a.ends(err):
		a.interrupted = request
		return false, err
	}
	a.printf("Error: %v\nThe %s was aborted. %s, and replication continues. Type %q to retry.", err, request.noun(), a.describeSource(), request)
	return false, nil
}

func (a *attempt) cutOverOnce() error {
	err := a.cutOver()
	if err != nil && !a.ends(err) {
		return permanent("the cutover was aborted: %w. %s", err, a.describeSource())
	}
	return err
}
