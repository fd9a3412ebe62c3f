package stack

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/client"
)

// The embedded cluster has the rules of `cached init --evict-db 1`: database 1 holds cached values and is evicted,
// nothing else is, and a write-ahead log keeps all keys when the nodes stop.

const embeddedCacheDB = 1

// CacheDB returns the database for cached values, or 0 if they share the database of the sessions and jobs.
func (s *Stack) CacheDB() int { return s.options.CacheDB }

// InDatabase returns the options that select the result of CacheDB. For 0, the database in the URL applies.
func InDatabase(cacheDB int) []client.Option {
	if cacheDB == 0 {
		return nil
	}
	return []client.Option{client.WithDatabase(cacheDB)}
}

// layoutFile describes the clusters whose data is in the directory.
const layoutFile = "cache-layout"

func (s *Stack) layout(stage Stage) string {
	return fmt.Sprintf("%d regions of %d nodes, site %s, embedded %t, secured %t\n",
		stage.regions, stage.nodes, s.Front.Addr, s.options.Cache == "", s.Secured())
}

func (s *Stack) recordLayout(stage Stage) error {
	return os.WriteFile(filepath.Join(s.Dir, layoutFile), []byte(s.layout(stage)), 0o600)
}

// resetCaches deletes the nodes' data unless the site starts with the clusters that it had last. Fewer nodes would have
// no quorum, and mirrors would have the wrong addresses.
func (s *Stack) resetCaches(stage Stage) error {
	last, err := os.ReadFile(filepath.Join(s.Dir, layoutFile))
	if string(last) == s.layout(stage) {
		return nil
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}

	entries, err := os.ReadDir(s.Dir)
	for _, e := range entries {
		number, isNode := strings.CutPrefix(e.Name(), nodePrefix)
		if _, notNumber := strconv.Atoi(number); isNode && notNumber == nil && e.IsDir() {
			err = errors.Join(err, os.RemoveAll(filepath.Join(s.Dir, e.Name())))
		}
	}
	return err
}

// SetPolicy sets the eviction policy for cached values. If they have a database of their own, maxmemory-policy must
// stay noeviction, because it applies to the sessions and jobs.
func (w *Watch) SetPolicy(ctx context.Context, cacheDB int, policy string) (err error) {
	if cacheDB == 0 {
		_, err = w.Do(ctx, "CONFIG", "SET", "maxmemory-policy", policy)
	} else {
		_, err = w.Do(ctx, "PREFIX", "SETDB", cacheDB, "POLICY", policy)
	}
	return err
}

// DatabasePolicy returns the eviction policy in a database's rule, or "" if that is unknown.
func (w *Watch) DatabasePolicy(ctx context.Context, db int) string {
	reply, err := w.Do(ctx, "PREFIX", "LIST")
	if err != nil {
		return ""
	}

	rules, _ := reply.Array()
	for _, rule := range rules {
		fields, _ := rule.Map()
		if prefix, _ := fields["prefix"].Text(); prefix == fmt.Sprintf("(db%d)", db) {
			policy, _ := fields["policy"].Text()
			return policy
		}
	}
	return ""
}
