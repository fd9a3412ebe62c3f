package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

// switchPatience is how long cached eviction retries while a database cannot change its kind.
const switchPatience = 30 * time.Second

// kindChanges lists the databases that change their kind, and therefore start empty.
type kindChanges struct {
	toCache, toDisk []int
	lost            int64    // keys
	notes           []string // they also explain why a chosen database stays on disk
}

func cacheDatabases(s *cluster.Status) []int {
	return cmp.Or(s.Cache, new(cluster.CacheStatus)).Databases
}

// unattended reports whether nobody has agreed to lose keys. Scripts pass --yes to change only the rules.
func (c *evictionChange) unattended() bool { return c.yes && !c.allowEmpty }

// planKinds fails if the choice needs a change that is not allowed, or if a refused change was all that it asked for.
func (c *evictionChange) planKinds(s *cluster.Status, p *evictionPreview, changesRules bool) (k kindChanges, err error) {
	chosen := c.choice.databases.Numbers()
	for _, db := range c.before.cache {
		if slices.Contains(chosen, db) {
			continue
		}
		if p.keys[db] > 0 && c.unattended() {
			return k, fmt.Errorf("database %d would start empty on disk, and lose %s; no changes were made. To accept that, add --allow-empty", db, keysText(p.keys[db]))
		}
		k.toDisk, k.lost = append(k.toDisk, db), k.lost+p.keys[db]
		k.notes = append(k.notes, fmt.Sprintf("Database %d becomes durable. It starts empty, and loses %s.", db, keysText(p.keys[db])))
	}

	var refusals []error
	for _, db := range chosen {
		var obstacle string
		switch {
		case db == 0 || slices.Contains(c.before.cache, db):
			continue
		case s.Feature < meta.FeatureRelease12:
			obstacle = "some nodes have not been upgraded yet"
		case p.protected[db] > 0:
			obstacle = fmt.Sprintf("it would lose %s that are protected now. Run the command again when all of its keys are evictable", keysText(p.protected[db]))
		case p.keys[db] > 0 && c.unattended():
			obstacle = fmt.Sprintf("it would start empty, and lose %s. To accept that, add --allow-empty", keysText(p.keys[db]))
		default:
			k.toCache, k.lost = append(k.toCache, db), k.lost+p.keys[db]
			k.notes = append(k.notes, fmt.Sprintf("Database %d leaves the disk. It starts empty, and loses %s. No prefix rule can protect a key in it.", db, keysText(p.keys[db])))
			continue
		}
		k.notes = append(k.notes, fmt.Sprintf("Database %d stays on disk, because %s.", db, obstacle))
		refusals = append(refusals, fmt.Errorf("database %d stays on disk, because %s", db, obstacle))
	}
	if changesRules || len(k.toCache)+len(k.toDisk) > 0 || c.unattended() {
		return k, nil
	}
	return k, errors.Join(refusals...)
}

func (c *evictionChange) switchKinds(a *asked) error {
	setKind := func(kind string, databases []int) error {
		if len(databases) == 0 {
			return nil
		}
		request := []string{"NODE", "SETKIND", kind}
		for _, db := range databases {
			request = append(request, strconv.Itoa(db))
		}
		return c.retry(switchPatience, func() error {
			_, err := a.askFor(scanPatience, request...)
			return err
		})
	}

	if err := setKind("CACHE", c.kinds.toCache); err != nil && c.unattended() {
		fmt.Fprintf(c.std.err, "warning: the chosen databases are evictable, but stay on disk: %v\n", err)
	} else if err != nil {
		return err
	}
	return setKind("DURABLE", c.kinds.toDisk)
}
