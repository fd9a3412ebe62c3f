package migrate

import (
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/replicate"
)

// With Options.WritersStopped, nothing prevents writes to the source, so the cutover verifies that
// there are none. Comparing two offsets is not enough, because pings, published messages and
// expirations advance the offset of an idle source. The commands between the offsets are counted.

// writeCounter counts the commands that arrive from the source.
type writeCounter struct {
	deletions atomic.Int64 // which clients, expiry and eviction all cause
	others    atomic.Int64
}

// countWrites counts the commands that can change the chosen databases.
func (a *attempt) countWrites(db int, commands [][][]byte) {
	for _, args := range commands {
		chosen, _ := a.reach(db, args)
		switch name := strings.ToUpper(string(args[0])); {
		case name == "SELECT":
			db, _ = strconv.Atoi(string(args[1])) // the replay reports a malformed number
		case name == replicate.Record:
			// The replay reports a record that cannot be decoded.
			_ = replicate.Entries(args[len(args)-1], func(e *protocol.Entry) error {
				a.countWrites(int(e.DB), e.Commands)
				return nil
			})
		case !chosen || name == "PUBLISH" || name == "SPUBLISH":
		case name == "DEL" || name == "UNLINK" || name == "HDEL":
			a.writes.deletions.Add(1)
		default:
			a.writes.others.Add(1)
		}
	}
}

// silence holds the counts at the start of a period in which no client may write.
type silence struct {
	a                          *attempt
	deletions, others, removed int64
}

// minSilence is the shortest period that counts as evidence that the writers are stopped.
const minSilence = time.Second

// observeSilence starts the period. It returns nil if the cutover blocks writes itself.
func (a *attempt) observeSilence() (s *silence, err error) {
	if a.blocksWrites(a.source) {
		return nil, nil
	}
	s = &silence{a: a}
	if s.removed, err = a.source.removedKeys(); err != nil {
		return nil, err
	}
	if _, err := a.catchUp(compareTimeout); err != nil {
		return nil, err
	}
	s.deletions, s.others = a.writes.deletions.Load(), a.writes.others.Load()
	if err := sleep(a.ctx, minSilence); err != nil {
		return nil, err
	}
	return s, s.check()
}

// check returns an error if a client has written since the period began.
func (s *silence) check() error {
	if s == nil {
		return nil
	}
	if _, err := s.a.catchUp(compareTimeout); err != nil {
		return err
	}
	deletions, others := s.a.writes.deletions.Load()-s.deletions, s.a.writes.others.Load()-s.others
	removed, err := s.a.source.removedKeys()
	if n := others + max(deletions-(removed-s.removed), 0); err == nil && n > 0 {
		return fmt.Errorf("the source accepted %d writes during the cutover: stop all writers before a cutover with --writers-stopped", n)
	}
	return err
}

// removedKeys returns how many keys and hash fields the source has expired or evicted.
func (s *source) removedKeys() (n int64, err error) {
	for _, primary := range s.primaries() {
		stats, err := primary.info("stats")
		if err != nil {
			return 0, err
		}
		n += stats.int("expired_keys") + stats.int("evicted_keys") + stats.int("expired_subkeys") + stats.int("expired_fields")
	}
	return n, nil
}
