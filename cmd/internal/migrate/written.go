package migrate

import (
	"fmt"
	"hash/maphash"
	"strconv"
	"sync"

	"github.com/cachedserver/cached/cmd/internal/load"
)

// writtenKeys remembers which keys this process has written to the target, so that it deletes no others. It is a
// Bloom filter of names and a set of databases. It can mistake a foreign key for a written one, so callers delete
// nothing once they have found any foreign key. A nil *writtenKeys, as with --flush-target, contains every key.
type writtenKeys struct {
	seed   maphash.Seed
	chosen load.Databases

	mu        sync.Mutex // guards the fields below
	names     []uint64   // each name sets bits in one word
	databases map[int]bool
}

// newWrittenKeys uses four bytes for each key of the source, and at least 8 MiB.
func newWrittenKeys(sourceKeys int64, chosen load.Databases) *writtenKeys {
	return &writtenKeys{seed: maphash.MakeSeed(), chosen: chosen, names: make([]uint64, max(sourceKeys/2, 1<<20)), databases: map[int]bool{}}
}

func (w *writtenKeys) locate(name string) (word *uint64, bits uint64) {
	hash := maphash.String(w.seed, name)
	for range 5 {
		bits |= 1 << (hash % 64)
		hash /= 64
	}
	return &w.names[hash%uint64(len(w.names))], bits
}

func (w *writtenKeys) add(db int, name string) {
	if w == nil {
		return
	}
	word, bits := w.locate(name)
	w.mu.Lock()
	defer w.mu.Unlock()
	*word |= bits
	w.databases[db] = true
}

// addCommand adds the keys of a replayed command. If keys is nil, any argument may be one.
func (w *writtenKeys) addCommand(name string, db int, args, keys [][]byte) {
	if w == nil {
		return
	}
	if keys == nil {
		keys = args[1:]
	}
	for _, key := range keys {
		w.add(db, string(key))
	}
	if name == "MOVE" || name == "COPY" || name == "SWAPDB" {
		for _, arg := range args[1:] {
			if other, err := strconv.Atoi(string(arg)); err == nil {
				w.add(other, markerKey)
			}
		}
	}
}

// checkAll returns an error that names the first key that this process has not written.
func (w *writtenKeys) checkAll(db int, names []string) error {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, name := range names {
		if word, bits := w.locate(name); name != markerKey && (!w.databases[db] || *word&bits != bits) {
			return foreignKey{w.chosen.Target(db), name}
		}
	}
	return nil
}

// foreignKey is the error for a key that another client has written to the target.
type foreignKey dbKey

func (k foreignKey) Error() string {
	return fmt.Sprintf("another client has written to the target, for example key %v. Move its keys elsewhere, or use --flush-target to delete them", dbKey(k))
}

// allDatabases makes checkFlush examine all chosen databases.
const allDatabases = -1

// checkFlush returns a permanent error if a flush would delete a key that this process has not written. The caller
// has exclusive use of the target.
func (a *attempt) checkFlush(flushed int) error {
	if a.written == nil {
		return nil
	}
	used, _, err := a.target.databases()
	if err != nil {
		return err
	}
	for _, db := range used {
		if flushed != allDatabases && db != flushed {
			continue
		}
		for cursor, more := "0", true; more; more = cursor != "0" {
			var keys []string
			if keys, cursor, err = a.target.scanPage(db, cursor); err != nil {
				return err
			}
			if err := a.written.checkAll(db, keys); err != nil {
				return permanentError{err}
			}
		}
	}
	return nil
}
