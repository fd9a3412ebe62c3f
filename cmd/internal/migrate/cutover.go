package migrate

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
)

// cutOver compares the data and makes the target the only writable side. After an error, the
// source accepts writes again.
func (a *attempt) cutOver() error {
	// Replay the backlog first, because it may hold a SWAPDB, which the steps below cannot follow.
	if _, err := a.catchUp(compareTimeout); err != nil {
		return err
	}
	quiet, err := a.observeSilence()
	if err != nil {
		return err
	}
	if _, err := a.replay.listChangedHashes(); err != nil {
		return err
	}
	defer func() { a.replay.swapChangedHashes(nil).close() }()
	c, err := a.compare()
	if err == nil {
		err = c.shortenChangedHashes()
	}
	if err != nil {
		return err
	}
	f, err := a.prepareFence()
	if err != nil {
		return err
	}
	defer f.close()
	if err = a.replay.releaseDistant(c.took, 2*a.MaxPause+2*time.Second); err == nil {
		err = c.shortenChangedHashes()
	}
	if err == nil {
		err = a.switchOrUndo(c, f, quiet)
	}
	if err == nil || isPermanent(err) {
		return err
	}
	return cmp.Or(a.replay.holdAgain(), err)
}

// prepareFence returns the fence, if the source's primaries are still the ones in use.
func (a *attempt) prepareFence() (*fence, error) {
	f, err := a.openFence(a.source)
	if err != nil {
		return nil, err
	}
	a.foundFence = f.found
	if err = cmp.Or(a.checkSharedSource(), f.verify()); err == nil && a.source.kind == singleServer {
		err = a.checkSentinels(f.primaries[0].pinnedNode)
	}
	if err != nil {
		f.close()
		return nil, err
	}
	return f, nil
}

// switchOrUndo contains all changes to the source. It ends with all servers fenced and the target
// complete, or with all servers released. It prints nothing before then, because printing can block.
func (a *attempt) switchOrUndo(c *comparison, f *fence, quiet *silence) error {
	a.Changing.Lock()
	defer a.Changing.Unlock()
	stopped, err := a.switchWriters(c, f, quiet)
	if err == nil {
		f.unpause()
		a.reportCutover(c, f, stopped, f.persist())
		return nil
	}
	undoErr := f.undo() // first, so that the paused writes succeed
	if f.unpause(); undoErr != nil {
		a.printf("Error: %v", undoErr)
		return permanentError{err}
	}
	return err
}

// switchWriters returns the time from the start of the pause until the target was ready.
//
// The pause is not needed for correctness, because the offsets are read again after the fence.
// Its purpose is that writers see no error if the cutover is aborted. The source ends the pause by
// itself after MaxPause, even if this process hangs or is killed.
func (a *attempt) switchWriters(c *comparison, f *fence, quiet *silence) (time.Duration, error) {
	a.target.evictions.includeAll()
	if err := a.checkHealth(); err != nil {
		return 0, err
	}
	if _, err := a.catchUp(a.MaxPause); err != nil {
		return 0, fmt.Errorf("%w (--max-pause is %v)", err, a.MaxPause)
	}
	if err := f.fenceReplicas(); err != nil {
		return 0, err
	}
	if err := f.verify(); err != nil {
		return 0, err
	}
	began := time.Now()
	limit := limitPause(f, a.MaxPause)
	err := a.stopWriters(c, f, limit)
	if err == nil {
		err = quiet.check()
	}
	if err == nil {
		err = a.finish(c, limit)
	}
	if err != nil {
		return 0, limit.explain(err)
	}
	stopped := time.Since(began)
	if err := quiet.check(); err != nil {
		return 0, permanentError{errtext.Join(err, a.takeBack())}
	}
	return stopped, nil
}

// stopWriters pauses the writers, compares the busy keys, and fences the primaries.
func (a *attempt) stopWriters(c *comparison, f *fence, limit *pauseLimit) error {
	if err := f.pause(a.MaxPause); err != nil {
		return err
	}
	if _, err := a.catchUp(limit.left()); err != nil {
		return err
	}
	if err := c.compareBusy(limit.deadline); err != nil {
		return err
	}
	if !limit.inTime() {
		return errBehind
	}
	if err := f.fencePrimaries(); err != nil {
		return err
	}
	// A replica that is promoted after this check already refuses writes.
	return f.verify()
}

// finish applies the last writes of the fenced source and hands the target over. If it is too late,
// the target remains a copy that follows the source.
func (a *attempt) finish(c *comparison, limit *pauseLimit) error {
	if _, err := a.catchUp(limit.left()); err != nil {
		return err
	}
	c.fenced = limit.inTime
	if err := c.compareChangedHashes(); err != nil {
		return err
	}
	if err := a.checkHealth(); err != nil {
		return err
	}
	var complete bool
	err := a.replay.exclusively(func() (err error) {
		a.replay.sealed = true
		complete, err = a.handOverInTime(limit)
		a.replay.sealed = complete || err != nil
		return err
	})
	if complete { // a failure after the marker is gone must not undo the cutover
		return nil
	}
	return cmp.Or(err, errBehind)
}

// handOverInTime releases the remaining TTLs and hands the target over, unless the deadline passes.
func (a *attempt) handOverInTime(limit *pauseLimit) (complete bool, err error) {
	if !limit.inTime() {
		return false, nil
	}
	if err := a.replay.releaseRest(); err != nil || !limit.inTime() {
		return false, err
	}
	if err := a.handOver(); err != nil {
		return false, err
	}
	if limit.stop() {
		return true, nil
	}
	if err := a.takeBack(); err != nil {
		return false, err
	}
	a.mayFlush = a.FlushTarget
	return false, nil
}

// handOver turns the copy into ordinary data. The caller has exclusive use of the target.
func (a *attempt) handOver() error {
	if err := a.deleteSkipped(); err != nil {
		return err
	}
	a.mayFlush = true // in case the reply is lost
	_, err := a.target.in(a.home, "DEL", markerKey)
	if !mayPass(err) {
		return err
	}
	// The marker may be gone, so the only consistent way out is to complete the handover.
	return a.insistOnTarget(func(t *target) error {
		marker, err := t.in(a.home, "GET", markerKey)
		if err != nil || len(marker.Str) == 0 {
			return err
		}
		if string(marker.Str) != a.token {
			return errTakenOver
		}
		_, err = t.do("DEL", markerKey)
		return err
	})
}

// takeBack marks the target as incomplete again.
func (a *attempt) takeBack() error {
	return a.insistOnTarget(func(t *target) error {
		_, err := t.in(a.home, "SET", markerKey, a.token, "NX")
		return err
	})
}

// insistOnTarget runs an idempotent step on new connections, which outlive the attempt's context.
func (a *attempt) insistOnTarget(step func(*target) error) error {
	return insist(func() error {
		t, err := a.openTarget(context.WithoutCancel(a.ctx))
		if err != nil {
			return err
		}
		defer t.close()
		if t.id != a.target.id {
			return fmt.Errorf("the target %s: %w", t.addr, errOtherServer)
		}
		return step(t)
	})
}

// describeSource returns a sentence about the source after an aborted cutover, without a full stop.
func (m *migration) describeSource() string {
	if m.foundFence {
		return "The source still refuses writes because of an earlier cutover"
	}
	return "The source still accepts writes"
}

func (a *attempt) reportCutover(c *comparison, f *fence, stopped time.Duration, warnings string) {
	var b strings.Builder
	fmt.Fprintf(&b, "Cutover complete. The target was ready %v after writes to the source were paused.\n", stopped.Round(time.Millisecond))
	if n := int64(len(c.busy)) + c.unchecked; n > 0 {
		fmt.Fprintf(&b, "%d frequently changing keys were migrated but not compared.\n", n)
	}
	b.WriteString(a.recopyReport())
	if n := len(a.skipped.all()); n > 0 {
		fmt.Fprintf(&b, "%d keys were skipped.\n", n)
	}
	b.WriteString(warnings + f.describeUnfenced())
	if a.blocksWrites(a.source) {
		fmt.Fprintf(&b, "The source now refuses writes. Point the applications at the target.\nTo undo this and let the source accept writes, run:\n%s", a.From.undoCommands(f.nodes()))
	} else {
		b.WriteString("No client wrote to the migrated databases during the cutover. The source still accepts writes, and they will not reach the target. Point the applications at the target before you start them.")
	}
	a.Print(b.String())
}
