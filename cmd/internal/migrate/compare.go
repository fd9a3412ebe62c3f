package migrate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
)

// comparison compares every key's type, value and expiry time while the source is being written.
//
// A key that differs at first sight is read again: the comparison watches the replayed commands,
// reads the source, waits for the target to catch up, and reads the target. If no command has
// mentioned the key in that time, the difference is real, and the key is copied again. Otherwise
// the key is busy, and the cutover compares it while the writers are paused.
type comparison struct {
	*attempt
	keys      int64
	lost      int64   // keys that the target lacks and may have evicted
	busy      []dbKey // small busy keys, up to maxBusy
	busyBytes int64
	unchecked int64       // busy keys that are not in busy
	different int64       // even after they were copied again
	examples  []string    // of different
	fenced    func() bool // see recopier
	began     time.Time   // on the target's clock
	took      time.Duration
	shown     time.Time // when progress was last reported
}

const (
	// These limits keep the comparison during the pause short.
	maxBusy      = 1000
	maxBusyBytes = 1 << 20

	maxExamples    = 10
	compareTimeout = time.Minute // for the target to catch up
)

// compare compares all data. A difference that a second copy does not remove is a permanent error.
func (a *attempt) compare() (*comparison, error) {
	a.printf("Comparing the source and the target.")
	began := time.Now()
	c := &comparison{attempt: a, shown: began, began: a.target.now()}
	for _, n := range a.source.primaries() {
		if err := n.scan(unguarded, c.compareSourcePage); err != nil {
			return nil, err
		}
	}
	if err := a.target.scan(a.replay.exclusively, c.compareTargetPage); err != nil {
		return nil, err
	}
	if err := c.recopier(compareTimeout).recopyStale(); err != nil {
		return nil, err
	}
	if err := errtext.Join(c.verdict(), c.compareLibraries()); err != nil {
		return nil, err
	}
	c.took = time.Since(began)
	a.printf("%sCompared %d keys in %v and found no differences.", a.recopyReport(), c.keys, c.took.Round(time.Millisecond))
	if err := a.target.evictions.check(); a.ends(err) {
		return nil, err
	}
	if c.lost > 0 && a.target.evictions.evicted {
		a.printf("The target's cache is full, and has evicted about %d of the copied keys.", c.lost)
	}
	if n := int64(len(c.busy)+len(a.stale.all())) + c.unchecked; n > 0 {
		a.printf("%d keys changed too often to be compared.", n)
	}
	return c, nil
}

func (c *comparison) compareSourcePage(db int, keys []string) error {
	if time.Since(c.shown) > time.Second {
		c.shown = time.Now()
		c.Progress(fmt.Sprintf("comparing: %d of about %d keys", c.keys, c.source.keys))
		if err := c.checkHealth(); err != nil {
			return err
		}
	}
	c.keys += int64(len(keys))
	differ, err := c.mismatches(db, keys, 0)
	if err != nil {
		return err
	}
	var suspects []string
	for _, m := range differ {
		suspects = append(suspects, m.key)
	}
	return c.recheck(db, suspects, compareTimeout)
}

// compareTargetPage finds keys that only the target has.
func (c *comparison) compareTargetPage(db int, keys []string) error {
	var suspects []string
	err := c.byOwner(keys, func(n *node, keys []string) error {
		var b batch
		for _, key := range keys {
			b.add("EXISTS", key)
		}
		replies, err := n.query(db, &b)
		for i, r := range replies {
			if r.Int == 0 {
				suspects = append(suspects, keys[i])
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := c.written.checkAll(db, suspects); err != nil { // recheck would delete them
		return err
	}
	return c.recheck(db, suspects, compareTimeout)
}

func (a *attempt) byOwner(keys []string, visit func(*node, []string) error) error {
	owned := map[*node][]string{}
	for _, key := range keys {
		n := a.source.owner(key)
		owned[n] = append(owned[n], key)
	}
	for n, keys := range owned { // order: the nodes are independent
		if err := visit(n, keys); err != nil {
			return err
		}
	}
	return nil
}

// mismatch is a key that differs between the source and the target.
type mismatch struct {
	key  string
	size int64 // memory usage on the source
}

// mismatches returns the keys that differ. With a timeout, it lets the target catch up between the two reads.
func (c *comparison) mismatches(db int, keys []string, timeout time.Duration) (differ []mismatch, err error) {
	keys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return c.excluded(dbKey{db, key}) })
	sizes := make(map[string]int64, len(keys))
	want, got := make(map[string]digest, len(keys)), make(map[string]digest, len(keys))
	err = c.byOwner(keys, func(n *node, keys []string) error {
		if err := n.readSizes(db, keys, sizes); err != nil {
			return err
		}
		if err := n.readDigests(db, keys, sizes, want); err != nil {
			return err
		}
		return n.addLeases(c.source.cached, db, keys, want)
	})
	if err == nil && timeout != 0 {
		_, err = c.catchUp(timeout)
	}
	if err == nil {
		err = c.replay.exclusively(func() error {
			if err := c.target.readDigests(db, keys, sizes, got); err != nil {
				return err
			}
			return c.target.addLeases(c.source.cached && c.target.isCached(), db, keys, got)
		})
	}
	now := time.Now()
	for _, key := range keys {
		switch {
		case want[key].matches(got[key], now):
		case !got[key].exists && c.mayLose(db, key):
			c.lost++
		default:
			differ = append(differ, mismatch{key, sizes[key]})
		}
	}
	return differ, err
}

// recheck reads keys again, and replaces those that really differ.
func (c *comparison) recheck(db int, keys []string, timeout time.Duration) error {
	if len(keys) == 0 {
		return nil
	}
	w := c.replay.watch(keys)
	defer c.replay.unwatch(w)
	differ, err := c.mismatches(db, keys, timeout)
	if err != nil {
		return err
	}
	var wrong, verifiable []string
	for _, m := range differ {
		switch {
		case c.fieldsExpired(m.key, time.Time{}): // its fields can also expire between two reads
			wrong = append(wrong, m.key)
		case c.replay.changed(w, m.key):
			c.noteBusy(db, m)
		default:
			wrong, verifiable = append(wrong, m.key), append(verifiable, m.key)
		}
	}
	for _, key := range wrong {
		if err := c.markStale(dbKey{db, key}, differsReason); err != nil {
			return err
		}
	}
	if err := c.recopier(timeout).recopy(db, wrong); err != nil || len(verifiable) == 0 {
		return err
	}
	return c.verify(db, verifiable, w, timeout)
}

const differsReason = "its value on the target differs from the source"

// verify compares keys that were copied again, and gives up on those that still differ.
func (c *comparison) verify(db int, keys []string, w *watch, timeout time.Duration) error {
	differ, err := c.mismatches(db, keys, timeout)
	if err != nil {
		return err
	}
	for _, m := range differ {
		switch {
		case c.replay.changed(w, m.key):
			c.noteBusy(db, m)
		case c.SkipUnsupported:
			if err := c.unsupported(db, m.key, differsReason); err != nil {
				return err
			}
		default:
			if c.different++; c.different <= maxExamples {
				c.examples = append(c.examples, dbKey{db, m.key}.String())
			}
		}
	}
	return nil
}

func (c *comparison) noteBusy(db int, m mismatch) {
	if len(c.busy) < maxBusy && c.busyBytes+m.size <= maxBusyBytes {
		c.busy, c.busyBytes = append(c.busy, dbKey{db, m.key}), c.busyBytes+m.size
	} else {
		c.unchecked++
	}
}

func (c *comparison) recopier(timeout time.Duration) recopier {
	return recopier{attempt: c.attempt, timeout: timeout, fenced: c.fenced}
}

// compareBusy compares the busy keys again, while the writers are paused.
func (c *comparison) compareBusy(deadline time.Time) error {
	busy := c.busy
	c.busy, c.busyBytes = nil, 0
	err := byDatabase(busy, func(db int, keys []string) error { return c.recheck(db, keys, max(time.Until(deadline), 1)) })
	if err != nil {
		return err
	}
	return c.verdict()
}

func (c *comparison) verdict() error {
	if c.different == 0 {
		return nil
	}
	return permanent("the target differs from the source in at least these keys: %s. Copying them again did not help. "+
		"Check that no other client writes to the target, or use --skip-unsupported to leave them out",
		strings.Join(slices.Compact(slices.Sorted(slices.Values(c.examples))), ", "))
}

func (c *comparison) compareLibraries() error {
	for _, n := range c.source.primaries() {
		want, err := n.libraries()
		if err == nil {
			_, err = c.catchUp(compareTimeout)
		}
		var got []string
		if err == nil {
			err = c.replay.exclusively(func() (err error) { got, err = c.target.libraries(); return err })
		}
		if err != nil {
			return err
		}
		if !c.librariesMatch(want, got) {
			return fmt.Errorf("the source %s and the target have different function libraries. Check FUNCTION LIST on both", n.addr)
		}
	}
	return nil
}
