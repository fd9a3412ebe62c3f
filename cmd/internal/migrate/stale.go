package migrate

import (
	"bytes"
	"maps"
	"slices"
	"sync"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

// staleKeys are the keys whose value on the target may be wrong; recopy.go copies them again.
//
// A key becomes stale when it differs in the comparison, when a write to it is rejected or cannot
// be translated, or when a command writes it and also names a stale or skipped key.
type staleKeys struct {
	mu       sync.Mutex
	reasons  map[dbKey]string // why each key is stale
	recopied map[dbKey]bool   // up to maxStale, so that a key is counted once
	count    int              // keys that were copied again
}

const maxStale = 100_000

// markStale schedules a key to be copied again. If that is impossible, it gives up on the key.
func (a *attempt) markStale(k dbKey, reason string) error {
	if a.skipped.has(k) || !a.Scan && a.stale.add(k, reason) {
		return nil
	}
	return a.unsupported(k.db, k.name, reason)
}

// add keeps the first reason for a key. It returns false if there are too many stale keys.
func (s *staleKeys) add(k dbKey, reason string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.reasons[k]; ok || len(s.reasons) == maxStale {
		return ok
	}
	if s.reasons == nil {
		s.reasons = map[dbKey]string{}
	}
	s.reasons[k] = reason
	return true
}

func (s *staleKeys) has(k dbKey) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.reasons[k]
	return ok
}

func (s *staleKeys) remove(k dbKey) (reason string, wasStale bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	reason, wasStale = s.reasons[k]
	delete(s.reasons, k)
	return reason, wasStale
}

func (s *staleKeys) all() []dbKey {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.reasons))
}

func (s *staleKeys) countRecopied(k dbKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.recopied[k] {
		return
	}
	if s.count++; s.recopied == nil {
		s.recopied = map[dbKey]bool{}
	}
	if len(s.recopied) < maxStale {
		s.recopied[k] = true
	}
}

func (s *staleKeys) recopiedCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.count
}

// observer is the part of the replayer that follows the keys in the replayed commands. The
// replayer's lock guards it.
type observer struct {
	watches     []*watch
	derivations []derivation // since the last call of settle

	fieldTimes    fieldTimes // has its own lock
	changedHashes *spool     // nil outside a cutover; see fieldexpiry.go
}

// derivation is a command that can make one key depend on another.
type derivation struct {
	db        int
	names     []string // its keys, or all of its words if unknown is set
	written   []dbKey
	unknown   bool // the command table lists no keys for it
	byPattern bool // it may read any key
}

// observe is called for every command that writes keys, before the command is sent. cmd is nil for
// an unknown command.
func (r *replayer) observe(cmd *command.Command, db int, args [][]byte) {
	for _, w := range r.watches {
		w.note(args)
	}
	r.noteHashChange(cmd, db, args)
	if cmd != nil && (cmd.OneKey() > 0 && cmd.Name != "MOVE" || cmd.Name == "DEL" || cmd.Name == "UNLINK") {
		return
	}
	if d := r.derivationOf(db, args); d.unknown || d.byPattern || len(d.names) > 1 || len(d.written) > 1 {
		r.derivations = append(r.derivations, d)
		if cmd != nil && storesInexactResult(cmd.Name, args) {
			r.a.stale.addIfRoom(slices.DeleteFunc(slices.Clone(d.written), r.a.skipped.has), inexactReason)
		}
	}
}

const (
	inexactReason = "a command stored a result that can differ between servers"
	maxInexact    = 1000
)

// storesInexactResult reports whether the target may accept a command but store another result,
// which the comparison would miss if it has already passed the key. Distances can differ in their
// last digits, and the order of elements with equal weights or distances is unspecified.
func storesInexactResult(name string, args [][]byte) bool {
	switch name {
	case "GEOSEARCHSTORE", "GEORADIUS", "GEORADIUSBYMEMBER":
		return optionIndex(args, 3, "STOREDIST") > 0 || optionIndex(args, 3, "COUNT") > 0
	case "SORT":
		return optionIndex(args, 2, "BY") > 0
	}
	return false
}

// addIfRoom adds keys that are probably correct, but leaves room for the keys that are certainly wrong.
func (s *staleKeys) addIfRoom(keys []dbKey, reason string) {
	s.mu.Lock()
	room := len(s.reasons) < maxInexact
	s.mu.Unlock()
	if !room {
		return
	}
	for _, k := range keys {
		s.add(k, reason)
	}
}

func (r *replayer) derivationOf(db int, args [][]byte) derivation {
	cmd, err := r.table.Resolve(args)
	if err != nil || !cmd.HasKeys() {
		return derivation{db: db, names: texts(args), unknown: true}
	}
	d := derivation{db: db, names: texts(cmd.KeysOf(args, nil))}
	cmd.EachChanged(args, func(key []byte) { d.written = append(d.written, dbKey{db, string(key)}) })
	if key, ok := destination(cmd.Name, db, args); ok && key.db != db {
		d.written = append(d.written, key)
	}
	d.byPattern = cmd.Name == "SORT" && slices.ContainsFunc(args[2:], func(arg []byte) bool { return bytes.Contains(arg, []byte("*")) })
	return d
}

// untranslatable handles a command that has no equivalent on the target.
func (r *replayer) untranslatable(db int, args [][]byte, cause error) error {
	r.observe(nil, db, args)
	return r.a.markStale(dbKey{db, r.firstKey(args)}, cause.Error())
}

// observeKeyspace is called after the target has applied FLUSHALL, FLUSHDB or SWAPDB.
func (r *replayer) observeKeyspace(name string, args [][]byte) error {
	for _, w := range r.watches {
		w.all = true
	}
	if err := r.settle(); err != nil || name != "SWAPDB" || len(args) != 3 {
		return err
	}
	first, _ := protocol.ParseInt(args[1])
	second, _ := protocol.ParseInt(args[2])
	for _, k := range r.a.stale.all() {
		if db := int64(k.db); db == first || db == second {
			if err := r.a.markStale(dbKey{int(first + second - db), k.name}, derivedReason); err != nil {
				return err
			}
		}
	}
	return nil
}

const derivedReason = "its value depends on a key that the target rejected"

// settle marks the keys that were derived from stale keys. It is called when the target has replied
// to every observed command, because a rejection arrives after later commands have been sent.
func (r *replayer) settle() error {
	derivations := r.derivations
	r.derivations = nil
	if len(derivations) == 0 || r.a.stale.empty() && r.a.skipped.empty() {
		return nil
	}
	for _, d := range derivations {
		excluded := func(name string) bool { return r.a.excluded(dbKey{d.db, name}) }
		if !d.byPattern && !slices.ContainsFunc(d.names, excluded) && !slices.ContainsFunc(d.written, r.a.excluded) {
			continue
		}
		written, err := r.writtenKeys(d)
		if err != nil {
			return err
		}
		for _, k := range written {
			if err := r.a.markStale(k, derivedReason); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *staleKeys) empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.reasons) == 0
}

// excluded reports whether the target is not expected to have the source's value of a key.
func (a *attempt) excluded(k dbKey) bool { return a.stale.has(k) || a.skipped.has(k) }

// writtenKeys asks the source for the keys of an unknown command. If the source names none, copying
// keys cannot make up for the command, so its failure is final.
func (r *replayer) writtenKeys(d derivation) (keys []dbKey, err error) {
	if !d.unknown {
		return d.written, nil
	}
	reply, err := r.a.keyFinder.do(append([]string{"COMMAND", "GETKEYS"}, d.names...)...)
	if err != nil && (!isReply(err) || isTransient(string(reply.Str))) {
		return nil, err
	}
	for _, e := range reply.Elems {
		keys = append(keys, dbKey{d.db, string(e.Str)})
	}
	if len(keys) > 0 {
		return keys, nil
	}
	guess := d.names[min(1, len(d.names)-1)] // as in firstKey
	if reason, stale := r.a.stale.remove(dbKey{d.db, guess}); stale {
		return nil, r.a.unsupported(d.db, guess, reason)
	}
	return nil, nil
}

func texts(args [][]byte) []string {
	list := make([]string, len(args))
	for i, arg := range args {
		list[i] = string(arg)
	}
	return list
}

// watch records which of some keys the replayed commands mention. The replayer's lock guards it.
type watch struct {
	mentioned map[string]bool
	all       bool // a command has affected whole databases
}

// note treats every argument as a key, which is safe and also covers unknown commands.
func (w *watch) note(args [][]byte) {
	for _, arg := range args[1:] {
		if mentioned, ok := w.mentioned[string(arg)]; ok && !mentioned {
			w.mentioned[string(arg)] = true
		}
	}
}

func (w *watch) changed(key string) bool { return w.all || w.mentioned[key] }

// watch starts a watch, which lasts until unwatch.
func (r *replayer) watch(keys []string) *watch {
	w := &watch{mentioned: make(map[string]bool, len(keys))}
	for _, key := range keys {
		w.mentioned[key] = false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watches = append(r.watches, w)
	return w
}

func (r *replayer) unwatch(w *watch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watches = slices.DeleteFunc(r.watches, func(other *watch) bool { return other == w })
}

// changed reports whether a command has mentioned a key since the watch began.
func (r *replayer) changed(w *watch, key string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return w.changed(key)
}
