package recorder

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/server/store"
)

// A bulk deletion is recognized by its effect: a database shrinks while a client removes keys from it. The node that runs
// a client's commands counts the keys that they name, and reads the size of the whole cluster's databases every second. Each
// reading adds the smaller of the two numbers to the client's score, and growth subtracts from it. The score of a
// queue's consumer therefore stays near zero, because others create what it removes. Expiry and eviction alone blame nobody.

const (
	// A score is an event from bulkKeys on if that is 1/bulkShare of the database, and from manyKeys on in any case.
	bulkKeys, bulkShare, manyKeys = 1000, 10, 10_000
	// idleLoss is what a score loses in every reading, so that it does not collect the slow decline of a database.
	idleLoss = 10

	maxRemovers = 1024
	// removerMemory is how long a client is remembered after its last removal.
	removerMemory = time.Minute
)

// removerID omits the port, because a job may use many connections.
type removerID struct {
	user, host string
	db         int
}

type remover struct {
	by       Caller // its first connection
	last     time.Time
	named    int64 // keys that it has asked to remove since the last reading
	inFlight int64 // those of the reading before that did not show in it, and may not have been applied yet
	score    int64
	reported int64 // the part of score that is in the timeline
	replaced int64 // keys that it has overwritten with RESTORE since the last reading
}

type shrinkage struct {
	reader sync.WaitGroup

	mu               sync.Mutex // guards the fields below
	reading, stopped bool
	sizes            []store.DBStats // at the last reading
	removers         map[removerID]*remover
}

// NoteRemovals records that a client is about to remove keys, and to replace others with serialized values.
func (r *Recorder) NoteRemovals(by Caller, db int, removed, replaced int64) {
	if r.shrinkage.add(by, db, removed, replaced) {
		r.readSizes() // the keys may be newer than the last reading
	}
}

// add reports whether the client is new.
func (s *shrinkage) add(by Caller, db int, removed, replaced int64) (isNew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	id := removerID{by.User, by.Addr[:max(strings.LastIndexByte(by.Addr, ':'), 0)], db}
	c, known := s.removers[id]
	if !known {
		if len(s.removers) == maxRemovers {
			return false
		}
		if s.removers == nil {
			s.removers = map[removerID]*remover{}
		}
		c = &remover{by: by}
		s.removers[id] = c
	}
	c.named, c.replaced = c.named+removed, c.replaced+replaced
	return !known
}

// readSizes takes a reading in the background, because it waits for other nodes. It does nothing during another one.
// A node without clients needs readings too, because it may run the scripts of other nodes' clients.
func (r *Recorder) readSizes() {
	s := &r.shrinkage
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reading || s.stopped || r.o.Databases == nil {
		return
	}

	s.reading = true
	s.reader.Go(func() {
		for _, d := range s.judge(r.o.Databases(), time.Now()) {
			r.NoteDeletion(d.by, d.Deletion)
		}
	})
}

// stop waits for the current reading, and prevents further ones.
func (s *shrinkage) stop() {
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	s.reader.Wait()
}

type deletionBy struct {
	by Caller
	Deletion
}

// judge completes a reading. It returns the new bulk deletions, and the progress of earlier ones.
func (s *shrinkage) judge(sizes []store.DBStats, now time.Time) (found []deletionBy) {
	s.mu.Lock()
	defer s.mu.Unlock()

	before := s.sizes
	if before == nil {
		before = sizes
	}
	s.sizes, s.reading = sizes, false

	for id, c := range s.removers { // order: events are sorted when they are listed
		if c.named+c.replaced > 0 {
			c.last = now
		} else if now.Sub(c.last) > removerMemory {
			delete(s.removers, id)
			continue
		}

		if c.replaced > 0 {
			text := fmt.Sprintf("a restore replaced or added keys in database %d", id.db)
			found, c.replaced = append(found, deletionBy{c.by, Deletion{Text: text, Keys: c.replaced}}), 0
		}
		if keys := c.observe(int64(before[id.db].Keys), int64(sizes[id.db].Keys)); keys > 0 {
			text := fmt.Sprintf("a client deleted many keys in database %d", id.db)
			found = append(found, deletionBy{c.by, Deletion{Text: text, Keys: keys}})
		}
	}
	return found
}

// observe takes two consecutive sizes of the database, and returns the keys to add to the timeline.
func (c *remover) observe(before, after int64) (keys int64) {
	credit := min(c.named+c.inFlight, before-after)
	c.inFlight, c.named = min(c.named, c.named+c.inFlight-max(credit, 0)), 0
	if c.reported == 0 {
		credit -= idleLoss
	}
	c.score = max(c.score+credit, 0)

	if c.score < c.reported/2 { // the keys have come back, so a further deletion must qualify again
		c.score, c.reported = 0, 0
	}
	isBulk := c.score >= manyKeys || c.score >= bulkKeys && c.score >= (after+c.score)/bulkShare
	if c.score <= c.reported || !isBulk {
		return 0
	}
	keys, c.reported = c.score-c.reported, c.score
	return keys
}
