package stack

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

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

// NodeDir returns the data directory of a cache node.
func (s *Stack) NodeDir(name string) string { return filepath.Join(s.Dir, nodesDir, name) }

const (
	nodesDir   = "nodes"
	layoutFile = "nodes.layout" // describes the site to which the data in nodesDir belongs
)

func (s *Stack) layout(stage Stage) string {
	return fmt.Sprintf("%d regions of %d nodes, site %s, database %s, embedded %t, secured %t\n",
		stage.regions, stage.nodes, s.Front.Addr, s.databaseID, s.options.Cache == "", s.Secured())
}

func (s *Stack) recordLayout(stage Stage) error {
	return os.WriteFile(filepath.Join(s.Dir, layoutFile), []byte(s.layout(stage)), 0o600)
}

// lockDir keeps a second site out of the directory, because it would delete the data of the running nodes.
func (s *Stack) lockDir() (err error) {
	s.lock, err = os.Open(s.Dir)
	if err == nil && errors.Is(syscall.Flock(int(s.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK) {
		err = fmt.Errorf("another Darkroom is using %s", s.Dir)
	}
	return err
}

// resetCaches deletes the nodes' data unless the site starts as it last was. Fewer nodes would have no quorum, mirrors
// would have the wrong addresses, and another database would not match the cached values.
func (s *Stack) resetCaches(stage Stage) error {
	last, err := os.ReadFile(filepath.Join(s.Dir, layoutFile))
	switch {
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return err
	case string(last) == s.layout(stage):
		return nil
	}
	return os.RemoveAll(filepath.Join(s.Dir, nodesDir))
}

// SetPolicy sets the eviction policy for cached values. If they have a database of their own, maxmemory-policy must
// stay noeviction, because it applies to the sessions and jobs.
func (w *Watch) SetPolicy(ctx context.Context, cacheDB int, policy string) error {
	if cacheDB != 0 {
		_, err := w.Do(ctx, "PREFIX", "SETDB", cacheDB, "POLICY", policy)
		if err == nil || !strings.HasPrefix(err.Error(), "ERR unknown command") { // Redis has only one policy
			return err
		}
	}
	_, err := w.Do(ctx, "CONFIG", "SET", "maxmemory-policy", policy)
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
