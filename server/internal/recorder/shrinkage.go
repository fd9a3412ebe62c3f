package recorder

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/server/store"
)

// A bulk deletion is recognized by its effect: a database shrinks while a client removes keys from it. Sessions and
// scripts count the keys that they remove, and the node reads the size of the whole cluster's databases every second.
// Each reading adds the smaller of the two numbers to the client's score, and growth subtracts from it. The score of a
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

// Removals are keys that a client has removed, or has overwritten with RESTORE.
type Removals struct {
	DB                int
	Removed, Replaced int64
	ByScript          bool // which has run on the leader of its keys, so that this node may see only a part of the job
}

type remover struct {
	by       Caller // its first connection
	last     time.Time
	fresh    Removals // since the last reading
	score    int64
	reported int64 // the part of score that is in the timeline

	// A removal and its effect can fall into consecutive readings. These are the unmatched parts of the last one.
	unseen, unexplained int64
}

type shrinkage struct {
	reader sync.WaitGroup

	mu               sync.Mutex // guards the fields below
	reading, stopped bool
	older, sizes     []store.DBStats // at the last two readings
	removers         map[removerID]*remover
}

// NoteRemovals records keys that may be part of a bulk deletion.
func (r *Recorder) NoteRemovals(by Caller, keys Removals) {
	if r.shrinkage.add(by, keys) {
		r.readSizes() // the next keys may be newer than the last reading
	}
}

// add reports whether the client is new.
func (s *shrinkage) add(by Caller, keys Removals) (isNew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	id := removerID{by.User, by.Addr[:max(strings.LastIndexByte(by.Addr, ':'), 0)], keys.DB}
	c, known := s.removers[id]
	if !known {
		if len(s.removers) == maxRemovers {
			return false
		}
		if s.removers == nil {
			s.removers = map[removerID]*remover{}
		}
		c = &remover{by: by}
		if s.older != nil {
			c.unexplained = max(int64(s.older[id.db].Keys-s.sizes[id.db].Keys), 0)
		}
		s.removers[id] = c
	}
	c.fresh = Removals{id.db, c.fresh.Removed + keys.Removed, c.fresh.Replaced + keys.Replaced, keys.ByScript}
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
		for _, d := range s.judge(r.o.Databases(), r.leaders(), time.Now()) {
			r.NoteDeletion(d.by, d.Deletion)
		}
	})
}

// leaders returns the number of nodes among which a client's scripts may be spread.
func (r *Recorder) leaders() int {
	node := r.o.Member.Node()
	if node == nil {
		return 1
	}
	topology := node.Topology()
	return max(min(len(topology.Nodes), len(topology.Partitions)), 1)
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
func (s *shrinkage) judge(sizes []store.DBStats, leaders int, now time.Time) (found []deletionBy) {
	s.mu.Lock()
	defer s.mu.Unlock()

	before := s.sizes
	if before == nil {
		before = sizes
	}
	s.older, s.sizes, s.reading = before, sizes, false

	for id, c := range s.removers { // order: events are sorted when they are listed
		if c.fresh.Removed+c.fresh.Replaced > 0 {
			c.last = now
		} else if now.Sub(c.last) > removerMemory {
			delete(s.removers, id)
			continue
		}

		if c.fresh.Replaced > 0 {
			text := fmt.Sprintf("a restore replaced or added keys in database %d", id.db)
			found = append(found, deletionBy{c.by, Deletion{Text: text, Keys: c.fresh.Replaced}})
		}
		if keys := c.observe(int64(before[id.db].Keys), int64(sizes[id.db].Keys), int64(leaders)); keys > 0 {
			text := fmt.Sprintf("a client deleted many keys in database %d", id.db)
			found = append(found, deletionBy{c.by, Deletion{Text: text, Keys: keys}})
		}
		c.fresh.Removed, c.fresh.Replaced = 0, 0
	}
	return found
}

// observe takes two consecutive sizes of the database, and returns the keys to add to the timeline.
func (c *remover) observe(before, after, leaders int64) (keys int64) {
	removed, shrunk := c.fresh.Removed+c.unseen, before-after
	if shrunk >= 0 {
		shrunk += c.unexplained
	}
	credit := min(removed, shrunk)
	c.unseen, c.unexplained = min(c.fresh.Removed, removed-max(credit, 0)), max(min(before-after, shrunk-credit), 0)

	if c.reported == 0 {
		credit -= idleLoss
	}
	c.score = max(c.score+credit, 0)

	if c.score < c.reported/2 { // the keys have come back, so a further deletion must qualify again
		c.score, c.reported = 0, 0
	}

	// The timeline adds up the reports of several nodes.
	whole := c.score
	if c.fresh.ByScript {
		whole *= leaders
	}
	isBulk := whole >= manyKeys || whole >= bulkKeys && whole >= (after+whole)/bulkShare
	if c.score <= c.reported || !isBulk {
		return 0
	}
	keys, c.reported = c.score-c.reported, c.score
	return keys
}
