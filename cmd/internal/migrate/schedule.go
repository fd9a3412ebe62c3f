package migrate

// A cached cluster runs the commands of a pipeline together only if it need not order them across
// partitions. It waits for all earlier commands before a SELECT, before an LPUSH or a similar
// command that follows a different write, before a command with keys in several partitions and,
// for strict keys, at a change of partition. Each wait costs a round of replication.
//
// No client reads the target yet, so the replay has to keep only the order of the commands for each
// key. It sorts them by database and partition, and sends the partitions over separate connections.

import (
	"cmp"
	"hash/maphash"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
)

// group identifies commands that are sent in their original order, on one connection.
type group struct {
	partition int // of the first key
	db        int
	spans     bool // other keys are in other partitions
}

// position is a command's place in a schedule. A stage begins when the previous one has been
// applied. The groups of a stage have no key in common.
type position struct {
	stage int
	group
}

// scheduled is a command in a schedule.
type scheduled struct {
	position
	pendingCommand
	from, to int   // its bytes in schedule.encoded
	err      error // the target's error reply
}

// schedule collects commands and reorders those that have no key in common.
type schedule struct {
	layout   layout.Layout
	chosen   load.Databases
	encoded  protocol.Writer
	commands []scheduled

	seed   maphash.Seed
	latest map[uint64]position // by hash of a key; a collision only orders more commands
}

func newSchedule(partitions int, colocated *layout.Rules) *schedule {
	return &schedule{layout: layout.New(max(partitions, 1)).With(colocated), seed: maphash.MakeSeed(), latest: map[uint64]position{}}
}

func (s *schedule) spans(keys [][]byte) bool {
	return len(keys) > 1 && !s.layout.AllIn(s.layout.Of(keys[0]), keys[1:])
}

// add schedules a command after the earlier commands that use any of its keys.
func (s *schedule) add(db int, args, keys [][]byte, p pendingCommand) {
	at := position{group: group{db: db, spans: s.spans(keys)}}
	if len(keys) > 0 {
		at.partition = s.layout.Of(keys[0])
	}
	var room [4]uint64
	hashes := room[:0]
	for _, key := range keys {
		hashes = append(hashes, maphash.Bytes(s.seed, key)+uint64(db))
	}
	if key, ok := destination(p.name, db, args); ok { // it can be in another database
		hashes = append(hashes, maphash.String(s.seed, key.name)+uint64(key.db))
	}
	for _, h := range hashes {
		if earlier, ok := s.latest[h]; ok && earlier.group == at.group {
			at.stage = max(at.stage, earlier.stage)
		} else if ok {
			at.stage = max(at.stage, earlier.stage+1)
		}
	}
	for _, h := range hashes {
		s.latest[h] = at
	}
	from := s.encoded.Len()
	args = renumber(s.chosen, p.name, args)
	s.encoded.Array(len(args))
	for _, arg := range args {
		s.encoded.Bulk(arg)
	}
	s.commands = append(s.commands, scheduled{position: at, pendingCommand: p, from: from, to: s.encoded.Len()})
}

func (s *schedule) full() bool {
	return len(s.commands) >= batchCommands || s.encoded.Len() >= batchBytes
}

// stages returns the commands of each stage, sorted by group.
func (s *schedule) stages() (stages [][]*scheduled) {
	byPosition := map[position][]*scheduled{}
	var positions []position
	for i := range s.commands {
		c := &s.commands[i]
		earlier := byPosition[c.position]
		if earlier == nil {
			positions = append(positions, c.position)
		}
		byPosition[c.position] = append(earlier, c)
	}
	slices.SortStableFunc(positions, func(a, b position) int {
		return cmp.Or(a.stage-b.stage, a.db-b.db, a.partition-b.partition)
	})
	for _, at := range positions {
		if at.stage == len(stages) {
			stages = append(stages, nil)
		}
		stages[at.stage] = append(stages[at.stage], byPosition[at]...)
	}
	return stages
}

func (s *schedule) reset() {
	s.commands = s.commands[:0]
	s.encoded.Advance(s.encoded.Len())
	s.encoded.Shrink(2 * batchBytes)
	clear(s.latest)
}

const (
	maxLanes = 16

	// pingInterval keeps the target's "timeout" setting from closing a lane that has no commands.
	pingInterval = 500 * time.Millisecond
)

// lanes are the connections to the target. Each serves a range of partitions.
type lanes struct {
	nodes  []*node // the first is the target's main connection; the others dial on first use
	pinged time.Time
}

func newLanes(t *target) *lanes {
	l := &lanes{nodes: []*node{&t.node}}
	for len(l.nodes) < min(t.partitions, maxLanes) {
		l.nodes = append(l.nodes, &node{addr: t.addr, dial: t.dial, chosen: t.chosen})
	}
	return l
}

// each calls f for all lanes concurrently, and returns the first error.
func (l *lanes) each(f func(i int, n *node) error) error {
	errs := make([]error, len(l.nodes))
	var work sync.WaitGroup
	for i, n := range l.nodes {
		work.Go(func() { errs[i] = f(i, n) })
	}
	work.Wait()
	return cmp.Or(errs...)
}

// send applies one stage of a schedule, and stores the error replies in its commands.
func (l *lanes) send(s *schedule, stage []*scheduled) error {
	shares := make([][]*scheduled, len(l.nodes))
	for _, c := range stage {
		i := c.partition * len(l.nodes) / s.layout.Count()
		shares[i] = append(shares[i], c)
	}
	encoded, _ := s.encoded.Bytes()
	return l.each(func(i int, n *node) error { return sendShare(n, encoded, shares[i]) })
}

func sendShare(n *node, encoded []byte, commands []*scheduled) error {
	if len(commands) == 0 {
		return nil
	}
	// Otherwise, a refused SELECT would let the commands run in database 0, which may not be chosen.
	if err := n.use(commands[0].db); isReply(err) {
		return keylessFailure("SELECT", load.Reason(err))
	} else if err != nil {
		return err
	}
	var b batch
	var sent []*scheduled // nil for a SELECT
	db := n.db
	for _, c := range commands {
		if to := n.chosen.Target(c.db); to != db {
			b.add("SELECT", strconv.Itoa(to))
			sent, db = append(sent, nil), to
		}
		b.out.Raw(encoded[c.from:c.to])
		b.n++
		sent = append(sent, c)
	}
	err := n.pipeline(&b, func(i int, reply protocol.Reply) error {
		err := replyError(reply)
		if sent[i] != nil {
			sent[i].err = err
		} else if err != nil {
			return keylessFailure("SELECT "+strconv.Itoa(n.chosen.Target(sent[i+1].db)), err)
		}
		return nil
	})
	n.db = db
	return err
}

func (l *lanes) keepAlive() error {
	if len(l.nodes) == 1 || time.Since(l.pinged) < pingInterval {
		return nil
	}
	l.pinged = time.Now()
	return l.each(func(_ int, n *node) error {
		if n.conn == nil {
			return nil
		}
		if _, err := n.do("PING"); !isReply(err) { // any reply will do
			return err
		}
		return nil
	})
}
