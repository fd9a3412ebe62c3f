package group_test

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/internal/bufpool"
)

// lab is a network of nodes that each run replicas of one group.
type lab struct {
	t        testing.TB
	sim      *sim.Sim
	start    time.Time
	timings  group.Timings
	budget   int64
	sharers  int64         // other groups that share each budget
	patience time.Duration // of Raft with an answer
	logger   *slog.Logger
	mu       sync.Mutex
	all      []*replica

	operations atomic.Uint64
	avoided    atomic.Value // the group.ServerID of an unhealthy replica
}

// replica is one life of one replica with its machine.
type replica struct {
	*group.Group
	lab     *lab
	id      group.ServerID
	node    string
	bus     *bus.Bus
	machine *toy
	stored  atomic.Uint64 // the last index of Events.Stored

	mu     sync.Mutex
	leads  []uint64 // terms gained
	broken error
}

func (l *lab) avoids(id group.ServerID) bool { return l.avoided.Load() == id }

func newLab(t testing.TB, o sim.Options) *lab {
	l := &lab{t: t, sim: sim.New(o), start: time.Now(), budget: 8 << 20, patience: 300 * time.Millisecond}
	if os.Getenv("LAB_LOG") != "" {
		l.logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	return l
}

func (l *lab) now() time.Duration { return time.Since(l.start) }

// close ends everything; a test in a bubble must call it before it returns.
func (l *lab) close() {
	l.mu.Lock()
	all := l.all
	l.mu.Unlock()
	for _, r := range all {
		r.stop()
	}
	l.sim.Close()
}

// id names a life of a node's replica.
func id(node string, life int) group.ServerID {
	return group.ServerID(bus.ServerID(node, fmt.Sprint(life), 1))
}

func ids(nodes ...string) []group.ServerID {
	var all []group.ServerID
	for _, n := range nodes {
		all = append(all, id(n, 1))
	}
	return all
}

// open starts a replica on a node that runs nothing.
func (l *lab) open(node string, life int, founders []group.ServerID, change ...func(*group.Options)) *replica {
	l.t.Helper()
	b, err := l.sim.Open(bus.Options{Self: node, Incarnation: uint64(life), ClusterName: "lab", ClusterID: "lab",
		RaftTimeout: l.patience, StreamStall: 2 * time.Second})
	if err != nil {
		l.t.Fatal(err)
	}
	b.SetResolver(func(n bus.NodeID) string { return l.sim.Addr(n) })
	r := &replica{lab: l, id: id(node, life), node: node, bus: b, machine: newToy()}
	o := group.Options{
		ID: 1, Local: r.id, Epoch: 1,
		Transport: b.Transport(1, bus.ServerID(node, fmt.Sprint(life), 1), 1),
		Machine:   r.machine, Founders: founders, Budget: l.newBudget(),
		Timings: l.timings, Logger: l.logger, Now: l.now,
		Avoid: l.avoids, Slow: l.avoids,
		Events: group.Events{
			Lead: func(term uint64, leads bool) {
				r.mu.Lock()
				defer r.mu.Unlock()
				if leads {
					r.leads = append(r.leads, term)
				}
			},
			Stored: func(index uint64, _ []byte) { r.stored.Store(index) },
			Broken: func(err error) {
				r.mu.Lock()
				defer r.mu.Unlock()
				r.broken = err
			},
		},
	}
	for _, c := range change {
		c(&o)
	}
	if r.Group, err = group.Open(o); err != nil {
		l.t.Fatal(err)
	}
	l.mu.Lock()
	l.all = append(l.all, r)
	l.mu.Unlock()
	return r
}

// found opens fresh replicas of one group.
func (l *lab) found(nodes ...string) []*replica {
	var all []*replica
	for _, n := range nodes {
		all = append(all, l.open(n, 1, ids(nodes...)))
	}
	return all
}

// stop ends a replica and its node's bus in good order.
func (r *replica) stop() {
	_ = r.Close()
	_ = r.bus.Close()
}

// kill ends the node as a crash does: nothing more is said.
func (r *replica) kill() {
	r.lab.sim.Crash(r.node)
	r.stop()
}

func (r *replica) brokenBy() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.broken
}

// eventually waits for a condition.
// Outside of bubbles, whose clocks begin in 2000, the time is the machine's: it may be busy.
func (l *lab) eventually(what string, within time.Duration, f func() bool) {
	l.t.Helper()
	if l.start.Year() > 2000 {
		within = max(within, time.Minute)
	}
	for end := time.Now().Add(within); !f(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(end) {
			l.t.Fatalf("not within %s: %s", within, what)
		}
	}
}

// leader waits for a replica that leads readably.
func (l *lab) leader(among []*replica) *replica {
	l.t.Helper()
	var found *replica
	l.eventually("a leader", 10*time.Second, func() bool {
		for _, r := range among {
			if r.Readable() {
				found = r
				return true
			}
		}
		return false
	})
	return found
}

func others(all []*replica, but *replica) []*replica {
	var rest []*replica
	for _, r := range all {
		if r != but {
			rest = append(rest, r)
		}
	}
	return rest
}

// do proposes an operation and waits for its end and its reply.
func (r *replica) do(o op) (string, error) {
	o.ID = r.lab.operations.Add(1)
	ended := make(chan error, 1)
	entry := bufpool.Clone(o.encode())
	defer bufpool.Release(entry)
	err := r.Propose(entry, func(err error) { ended <- err })
	for ; errors.Is(err, group.ErrBusy); err = r.Propose(entry, func(err error) { ended <- err }) {
		time.Sleep(time.Millisecond) // as in the queue of who proposes
	}
	if err != nil {
		return "", err
	}
	if err := <-ended; err != nil {
		return "", err
	}
	return r.machine.reply(o.ID), nil
}

// must does an operation on whoever leads, again and again until it is done.
func (l *lab) must(among []*replica, o op) string {
	l.t.Helper()
	var reply string
	l.eventually("an operation", 20*time.Second, func() bool {
		for _, r := range among {
			if r.Readable() {
				got, err := r.do(o)
				reply = got
				return err == nil
			}
		}
		return false
	})
	return reply
}

// read is a linearizable read by lease or barrier.
func (r *replica) read(key string, strict bool) (string, error) {
	if !strict {
		if v, ok := r.glance(key); ok {
			return v, nil
		}
	}
	ended := make(chan error, 1)
	r.Barrier(func(err error) { ended <- err })
	if err := <-ended; err != nil {
		return "", err
	}
	return r.machine.get(key), nil
}

// glance reads by the lease; false: it does not hold.
func (r *replica) glance(key string) (string, bool) {
	term := r.Leads()
	if term == 0 {
		return "", false
	}
	v := r.machine.get(key)
	return v, r.LeaseHoldsIn(term, r.lab.now())
}

// toy is a machine of registers.
type toy struct {
	mu      sync.Mutex
	data    map[string]string
	replies map[uint64]string
	last    uint64
	busy    int
	fault   error

	slow    time.Duration // for each piece of a snapshot
	failing bool          // Restore fails in the middle
	open    atomic.Int32  // snapshots that are not closed
	taken   atomic.Int32  // snapshots so far
}

func newToy() *toy { return &toy{data: map[string]string{}, replies: map[uint64]string{}} }

type op struct {
	ID             uint64
	Kind, Key      string
	Value, Expects string
}

// opHeader is the size of an encoded op's ID and padding. The padding lets small writes fill a log's budget.
const opHeader = 80

func (o *op) fields() [4]*string { return [4]*string{&o.Kind, &o.Key, &o.Value, &o.Expects} }

// encode avoids gob, which would compile a decoder for every entry on every replica.
func (o op) encode() []byte {
	data := make([]byte, opHeader)
	binary.BigEndian.PutUint64(data, o.ID)
	for _, field := range o.fields() {
		data = append(binary.AppendUvarint(data, uint64(len(*field))), *field...)
	}
	return binary.BigEndian.AppendUint32(data, crc32.ChecksumIEEE(data))
}

// decodeOp reverses encode. It panics if the entry is corrupt.
func decodeOp(data []byte) op {
	end := len(data) - crc32.Size
	if end < opHeader || crc32.ChecksumIEEE(data[:end]) != binary.BigEndian.Uint32(data[end:]) {
		panic(fmt.Sprintf("corrupt entry of %d bytes", len(data)))
	}
	o, rest := op{ID: binary.BigEndian.Uint64(data)}, data[opHeader:end]
	for _, field := range o.fields() {
		size, n := binary.Uvarint(rest)
		rest = rest[n:]
		*field, rest = string(rest[:size]), rest[size:]
	}
	return o
}

// enter checks that the machine's methods never overlap.
func (m *toy) enter() {
	m.mu.Lock()
	m.busy++
	if m.busy > 1 {
		m.fault = errors.New("the machine is used by two at a time")
	}
}

func (m *toy) leave() { m.busy--; m.mu.Unlock() }

func (m *toy) Apply(index, term uint64, data []byte) {
	o := decodeOp(data)
	m.enter()
	defer m.leave()
	if index <= m.last {
		m.fault = fmt.Errorf("entry %d after %d", index, m.last)
	}
	m.last = index
	old := m.data[o.Key]
	switch o.Kind {
	case "set":
		m.data[o.Key] = o.Value
	case "add":
		m.data[o.Key] = old + o.Value
	case "cas":
		if old == o.Expects {
			m.data[o.Key] = o.Value
			old = "yes"
		} else {
			old = "no"
		}
	}
	m.replies[o.ID] = old
}

func (m *toy) get(key string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.data[key]
}

func (m *toy) reply(id uint64) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.replies[id]
}

func (m *toy) check(t testing.TB) {
	t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.fault != nil {
		t.Error(m.fault)
	}
}

type toyState struct {
	Last uint64
	Data map[string]string
}

type toySnapshot struct {
	bytes []byte
	slow  time.Duration
	open  *atomic.Int32
}

func (m *toy) Snapshot() (group.Snapshot, error) {
	m.enter()
	defer m.leave()
	var b bytes.Buffer
	if err := gob.NewEncoder(&b).Encode(toyState{m.last, m.data}); err != nil {
		return nil, err
	}
	m.open.Add(1)
	m.taken.Add(1)
	return toySnapshot{b.Bytes(), m.slow, &m.open}, nil
}

func (s toySnapshot) WriteTo(w io.Writer) (int64, error) {
	var written int64
	for b := s.bytes; len(b) > 0; {
		n, err := w.Write(b[:min(len(b), 32<<10)])
		written += int64(n)
		if err != nil {
			return written, err
		}
		b = b[n:]
		time.Sleep(s.slow)
	}
	return written, nil
}

func (s toySnapshot) Close() { s.open.Add(-1) }

func (m *toy) Restore(r io.Reader) error {
	m.enter()
	m.data = map[string]string{"": "in the middle of a restore"}
	failing := m.failing
	m.leave()
	if failing {
		_, _ = io.CopyN(io.Discard, r, 10)
		return errors.New("the toy gives up")
	}
	var s toyState
	if err := gob.NewDecoder(r).Decode(&s); err != nil {
		return err
	}
	m.enter()
	defer m.leave()
	if s.Data == nil {
		s.Data = map[string]string{}
	}
	m.data, m.last = s.Data, s.Last
	return nil
}

func (l *lab) newBudget() *group.Budget {
	b := group.NewBudget(l.budget)
	b.AddGroups(l.sharers)
	return b
}
