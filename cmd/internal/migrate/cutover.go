package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// finishTimeout limits the wait for the target while the source already refuses writes.
const finishTimeout = 10 * time.Second

// cutOver compares the data and makes the target the only writable side. After an error, the
// source accepts writes again.
func (a *attempt) cutOver() error {
	// Replay the backlog first, because it may hold a SWAPDB, which the steps below cannot follow.
	if _, err := a.catchUp(compareTimeout); err != nil {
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
	var stopped time.Duration
	if err = f.fenceReplicas(); err == nil {
		err = a.replay.releaseDistant(c.took, 2*a.MaxPause+2*time.Second)
	}
	if err == nil {
		err = c.shortenChangedHashes()
	}
	if err == nil {
		stopped, err = a.switchWriters(c, f)
	}
	if err != nil {
		if undoErr := f.undo(); undoErr != nil {
			a.printf("Error: %v\nThe source may still refuse writes. To make it writable, run:\n%s", undoErr, f.undoCommands())
			return permanentError{err}
		}
		return cmp.Or(a.replay.holdAgain(), err)
	}
	f.persist()
	a.reportCutover(c, f, stopped)
	return nil
}

// switchWriters returns the time from the start of the pause until the target was ready.
//
// The pause is not needed for correctness, because the offsets are read again after the fence.
// Its purpose is that writers see no error if the cutover is aborted. The source ends the pause by
// itself after MaxPause, even if this process hangs or is killed.
func (a *attempt) switchWriters(c *comparison, f *fence) (time.Duration, error) {
	if err := a.checkHealth(); err != nil {
		return 0, err
	}
	if _, err := a.catchUp(a.MaxPause); err != nil {
		return 0, fmt.Errorf("%w (--max-pause is %v)", err, a.MaxPause)
	}
	began := time.Now()
	deadline := began.Add(a.MaxPause)
	defer a.unpause()
	if err := a.pause(); err != nil {
		return 0, err
	}
	_, err := a.catchUp(time.Until(deadline))
	if err == nil {
		err = c.compareBusy(deadline)
	}
	if errors.Is(err, errBehind) || err == nil && time.Now().After(deadline) {
		return 0, fmt.Errorf("%w (--max-pause is %v)", errBehind, a.MaxPause)
	} else if err != nil {
		return 0, err
	}
	if err := f.fencePrimaries(); err != nil {
		return 0, err
	}
	err = a.finish(c, deadline)
	return time.Since(began), err
}

// finish applies the last writes of the fenced source and hands the target over.
func (a *attempt) finish(c *comparison, deadline time.Time) error {
	timeout := time.AfterFunc(finishTimeout, func() { a.fail(fmt.Errorf("the cutover timed out after waiting %v for the target", finishTimeout)) })
	defer timeout.Stop()
	if _, err := a.catchUp(max(time.Until(deadline), a.MaxPause/4)); err != nil {
		return err
	}
	c.fenced = true
	if err := c.compareChangedHashes(); err != nil {
		return err
	}
	if err := a.checkHealth(); err != nil {
		return err
	}
	var complete bool
	err := a.replay.exclusively(func() error {
		a.replay.sealed = true
		if err := a.replay.releaseRest(); err != nil {
			return err
		}
		err := a.handOver()
		complete = err == nil
		return err
	})
	if complete { // a failure after the marker is gone must not undo the cutover
		return nil
	}
	return err
}

// handOver turns the copy into ordinary data. The caller has exclusive use of the target.
func (a *attempt) handOver() error {
	if err := a.deleteSkipped(); err != nil {
		return err
	}
	a.mayFlush = true // in case the reply is lost
	_, err := a.target.in(0, "DEL", markerKey)
	return err
}

func (a *attempt) pause() error {
	for _, n := range a.source.primaries() {
		if _, err := n.do("CLIENT", "PAUSE", strconv.FormatInt(a.MaxPause.Milliseconds(), 10), "WRITE"); err != nil {
			return err
		}
	}
	return nil
}

func (a *attempt) unpause() {
	for _, n := range a.source.primaries() {
		if _, err := n.do("CLIENT", "UNPAUSE"); err != nil {
			a.printf("Cannot unpause writes on the source: %v. The pause expires by itself within %v.", err, a.MaxPause)
		}
	}
}

func (a *attempt) reportCutover(c *comparison, f *fence, stopped time.Duration) {
	var b strings.Builder
	fmt.Fprintf(&b, "Cutover complete. The target was ready %v after writes to the source were paused.\n", stopped.Round(time.Millisecond))
	if n := int64(len(c.busy)) + c.unchecked; n > 0 {
		fmt.Fprintf(&b, "%d frequently changing keys were migrated but not compared.\n", n)
	}
	b.WriteString(a.recopyReport())
	if n := len(a.skipped.all()); n > 0 {
		fmt.Fprintf(&b, "%d keys were skipped.\n", n)
	}
	fmt.Fprintf(&b, "The source now refuses writes. Point the applications at the target.\nTo undo this and let the source accept writes, run:\n%s", f.undoCommands())
	a.Print(b.String())
}
