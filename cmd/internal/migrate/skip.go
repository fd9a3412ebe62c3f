package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/cachedserver/cached/server/command"
)

// dbKey names a key.
type dbKey struct {
	db   int
	name string
}

func (k dbKey) String() string { return fmt.Sprintf("%s in database %d", quote(k.name), k.db) }

func quote(key string) string { return strconv.Quote(key[:min(len(key), 200)]) }

// skippedKeys are the keys that --skip-unsupported leaves out. The comparison ignores them, and
// the cutover deletes any part of them from the target.
type skippedKeys struct {
	mu   sync.Mutex // guards keys
	keys map[dbKey]bool
}

const maxSkipped = 100_000

func (s *skippedKeys) has(k dbKey) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys[k]
}

func (s *skippedKeys) empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.keys) == 0
}

func (s *skippedKeys) all() []dbKey {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.keys))
}

// unsupported handles a key that cannot be migrated. It returns nil if the key is skipped.
func (a *attempt) unsupported(db int, name, reason string) error {
	k, s := dbKey{db, name}, &a.skipped
	if !a.SkipUnsupported {
		return permanent("cannot migrate key %v: %s. Delete the key from the source, or use --skip-unsupported to leave it out", k, reason)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.keys[k]:
		return nil
	case len(s.keys) == maxSkipped:
		return permanent("too many unsupported keys to skip (the limit is %d). Delete them from the source and run the command again", maxSkipped)
	case s.keys == nil:
		s.keys = map[dbKey]bool{}
	}
	s.keys[k] = true
	a.printf("Skipping key %v: %s.", k, reason)
	return nil
}

// rejected handles the target's error reply to a write. After an error that is specific to the
// key, the key is copied again.
func (a *attempt) rejected(db int, name, write, reply string) error {
	reason := fmt.Sprintf("the target rejected %s (%s)", write, reply)
	switch code, _, _ := strings.Cut(reply, " "); {
	case isTransient(reply):
		return fmt.Errorf("cannot migrate key %v: %s", dbKey{db, name}, reason)
	case code == "OOM":
		return permanent("the data does not fit on the target: %s\nRaise the target's memory limit or the database's quota, and run the command again", reply)
	case code == "MOVED" || code == "CROSSSLOT":
		return permanent("cannot migrate to %s, because that port is for Redis Cluster clients. Set --to to the target's normal client port (6379 by default)", a.target.addr)
	case reply == string(command.ErrMixesKinds): // another copy of this key would not repair the other database
	case slices.Contains([]string{"ERR", "WRONGTYPE", "NOGROUP", "BUSYGROUP", "INVALIDOBJ", "BUSYKEY"}, code):
		return a.markStale(dbKey{db, name}, reason)
	}
	return permanent("cannot migrate key %v: %s", dbKey{db, name}, reason)
}

// deleteSkipped deletes what the target has of the skipped keys.
func (a *attempt) deleteSkipped() error {
	for _, k := range a.skipped.all() {
		if err := a.replay.enqueue(k.db, words("DEL", k.name)); err != nil {
			return err
		}
	}
	return a.replay.flush()
}
