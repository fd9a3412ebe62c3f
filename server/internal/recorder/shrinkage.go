package recorder

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
)

// A bulk deletion is recognized by its effect: a database shrinks while a client removes keys from it. Sessions and
// scripts count the keys that they remove, and the node reads the size of the whole cluster's databases every second.
// Each reading adds the smaller of the two numbers to the client's score, and growth subtracts from it. The score of a
// queue's consumer therefore stays near zero, because others create what it removes. Keys that expire or are evicted
// are not part of the shrinkage, unless the client removes keys by shortening their TTLs.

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
	ByTTL             bool // some of the keys got a TTL of at most a second
}

type remover struct {
	by       Caller // its first connection
	last     time.Time
	fresh    Removals // since the last reading
	byTTL    bool     // any of its removals were
	score    int64
	decline  int64 // of the whole database, since score was last zero
	reported int64 // the part of score that is in the timeline

	// A removal and its effect can fall into consecutive readings. These are the unmatched parts of the last one.
	unseen, unexplained int64
}

// reading is the state of the whole cluster's databases.
type reading struct {
	keys   []int64 // by database
	lapsed []int64 // by database; keys that have expired or been evicted since the previous reading
	nodes  int64
}

type shrinkage struct {
	reader sync.WaitGroup
	lapsed []int64 // the last results of Keyspace.Lapsed; used only by the reader

	mu               sync.Mutex // guards the fields below
	reading, stopped bool
	older, last      reading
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
		if s.older.keys != nil {
			c.unexplained = max(s.older.keys[id.db]-s.last.keys[id.db]-s.last.lapsed[id.db], 0)
		}
		s.removers[id] = c
	}
	c.fresh = Removals{DB: id.db, Removed: c.fresh.Removed + keys.Removed, Replaced: c.fresh.Replaced + keys.Replaced, ByScript: keys.ByScript}
	c.byTTL = c.byTTL || keys.ByTTL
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
		for _, d := range s.judge(r.read(), time.Now()) {
			r.NoteDeletion(d.by, d.Deletion)
		}
	})
}

// read takes a reading. It estimates the lapsed keys of the cluster from those of this node's replicas.
func (r *Recorder) read() reading {
	databases := r.o.Databases()
	now := reading{keys: make([]int64, len(databases)), lapsed: make([]int64, len(databases)), nodes: 1}
	var partitions, stored [len(layout.Kinds)]int64
	l := r.o.Keyspace.Layout()
	if node := r.o.Member.Node(); node != nil {
		topology := node.Topology()
		now.nodes = int64(max(len(topology.Nodes), 1))
		for p, part := range topology.All() {
			partitions[l.KindOf(p)]++
			if slices.ContainsFunc(part.Replicas, func(x cluster.Replica) bool { return x.Node == node.ID() }) {
				stored[l.KindOf(p)]++
			}
		}
	}

	s := &r.shrinkage
	if s.lapsed == nil {
		s.lapsed = make([]int64, len(databases))
	}
	for db, stats := range databases {
		total, kind := r.o.Keyspace.Lapsed(db), l.KindIn(db)
		now.keys[db], now.lapsed[db] = int64(stats.Keys), (total-s.lapsed[db])*max(partitions[kind], 1)/max(stored[kind], 1)
		s.lapsed[db] = total
	}
	return now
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
func (s *shrinkage) judge(after reading, now time.Time) (found []deletionBy) {
	s.mu.Lock()
	defer s.mu.Unlock()

	before := s.last
	if before.keys == nil {
		before = after
	}
	s.older, s.last, s.reading = before, after, false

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
		shrunk := before.keys[id.db] - after.keys[id.db]
		if !c.byTTL {
			shrunk -= after.lapsed[id.db]
		}
		if keys := c.observe(shrunk, after.keys[id.db], after.nodes); keys > 0 {
			text := fmt.Sprintf("a client deleted many keys in database %d", id.db)
			found = append(found, deletionBy{c.by, Deletion{Text: text, Keys: keys}})
		}
		c.fresh.Removed, c.fresh.Replaced = 0, 0
	}
	return found
}

// observe takes the keys that the database has lost in one reading, and those that are left. It returns the keys to
// add to the timeline.
func (c *remover) observe(lost, left, nodes int64) (keys int64) {
	removed, shrunk := c.fresh.Removed+c.unseen, lost
	if shrunk >= 0 {
		shrunk += c.unexplained
	}
	credit := min(removed, shrunk)
	c.unseen, c.unexplained = min(c.fresh.Removed, removed-max(credit, 0)), max(min(lost, shrunk-credit), 0)

	if c.reported == 0 {
		credit -= idleLoss
	}
	c.score = max(c.score+credit, 0)

	if c.score < c.reported/2 { // the keys have come back, so a further deletion must qualify again
		c.score, c.reported = 0, 0
	}

	c.decline = max(c.decline+lost, c.score)
	if c.score == 0 {
		c.decline = max(lost, 0) // the client's removals may be reported late
	}

	// A job may be spread over all nodes, and the timeline adds up their reports.
	whole := c.score
	if c.fresh.ByScript || c.score >= bulkKeys {
		whole = min(c.score*nodes, c.decline)
	}
	isBulk := whole >= manyKeys || whole >= bulkKeys && whole >= (left+whole)/bulkShare
	if c.score <= c.reported || !isBulk {
		return 0
	}
	keys, c.reported = c.score-c.reported, c.score
	return keys
}
