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
// mentioned the key in that time, the difference is real. Otherwise the key is busy, and the
// cutover compares it while the writers are paused.
type comparison struct {
	*attempt
	keys      int64
	busy      []dbKey // small busy keys, up to maxBusy
	busyBytes int64
	unchecked int64 // busy keys that are not in busy
	recopied  int   // hashes; see fieldexpiry.go
	different int64
	examples  []string // of different
	fenced    bool     // the source refuses writes, and the target has all of them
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

// compare compares all data. A difference is a permanent error.
func (a *attempt) compare() (*comparison, error) {
	a.printf("Comparing the source and the target.")
	began := time.Now()
	c := &comparison{attempt: a, shown: began}
	for _, n := range a.source.primaries() {
		if err := n.scan(unguarded, c.compareSourcePage); err != nil {
			return nil, err
		}
	}
	if err := a.target.scan(a.replay.exclusively, c.compareTargetPage); err != nil {
		return nil, err
	}
	if err := errtext.Join(c.verdict(), c.compareLibraries()); err != nil {
		return nil, err
	}
	c.took = time.Since(began)
	if c.recopied > 0 {
		a.printf("%d hashes differed and were copied again. This is normal when clients use hash field TTLs.", c.recopied)
	}
	a.printf("Compared %d keys in %v and found no differences.", c.keys, c.took.Round(time.Millisecond))
	if n := int64(len(c.busy)) + c.unchecked; n > 0 {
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
	return c.recheck(db, suspects, compareTimeout)
}

func (c *comparison) byOwner(keys []string, visit func(*node, []string) error) error {
	owned := map[*node][]string{}
	for _, key := range keys {
		n := c.source.owner(key)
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
	key    string
	size   int64 // memory usage on the source
	isHash bool  // on either side
}

// mismatches returns the keys that differ. With a timeout, it lets the target catch up between the two reads.
func (c *comparison) mismatches(db int, keys []string, timeout time.Duration) (differ []mismatch, err error) {
	keys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return c.skipped.has(dbKey{db, key}) })
	sizes := make(map[string]int64, len(keys))
	want, got := make(map[string]digest, len(keys)), make(map[string]digest, len(keys))
	err = c.byOwner(keys, func(n *node, keys []string) error {
		if err := n.readSizes(db, keys, sizes); err != nil {
			return err
		}
		return n.readDigests(db, keys, sizes, want)
	})
	if err == nil && timeout != 0 {
		_, err = c.catchUp(timeout)
	}
	if err == nil {
		err = c.replay.exclusively(func() error { return c.target.readDigests(db, keys, sizes, got) })
	}
	now := time.Now()
	for _, key := range keys {
		if !want[key].matches(got[key], now) {
			differ = append(differ, mismatch{key, sizes[key], want[key].isHash || got[key].isHash})
		}
	}
	return differ, err
}

// recheck sorts keys into equal, different and busy.
func (c *comparison) recheck(db int, keys []string, timeout time.Duration) error {
	if len(keys) == 0 {
		return nil
	}
	changed := c.replay.watch(keys)
	differ, err := c.mismatches(db, keys, timeout)
	c.replay.watch(nil)
	if err != nil {
		return err
	}
	var hashes []mismatch
	for _, m := range differ {
		switch k := (dbKey{db, m.key}); {
		case m.isHash && c.replay.fieldsExpire.Load():
			hashes = append(hashes, m)
		case !changed[m.key]:
			if c.different++; c.different <= maxExamples {
				c.examples = append(c.examples, k.String())
			}
		case len(c.busy) < maxBusy && c.busyBytes+m.size <= maxBusyBytes:
			c.busy, c.busyBytes = append(c.busy, k), c.busyBytes+m.size
		default:
			c.unchecked++
		}
	}
	return c.recopy(db, hashes, timeout)
}

// watch returns a map in which the replayer marks the keys that commands mention, until the next call.
func (r *replayer) watch(keys []string) map[string]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watched = make(map[string]bool, len(keys))
	for _, key := range keys {
		r.watched[key] = false
	}
	return r.watched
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
	return permanent("the target differs from the source in at least these keys: %s. Check that no other client writes to the target, and run cached migrate again",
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
		if !slices.Equal(want, got) {
			return fmt.Errorf("the source %s and the target have different function libraries. Check FUNCTION LIST on both", n.addr)
		}
	}
	return nil
}
