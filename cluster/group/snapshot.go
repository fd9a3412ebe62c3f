package group

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// snapshots is Raft's snapshot store. It stores nothing: whenever Raft opens the
// latest snapshot for a follower, the machine is marked at that moment and
// streamed from, and the log is held from there. On the other side the stream
// goes straight into the machine (a group in memory), or into a file and from
// there into the machine (a durable one).
//
// In memory, an install goes through Raft like this: incoming swaps the stream
// for a handle of eight bytes and Raft "copies the snapshot" into a sink (that
// is the handle); Raft has its FSM goroutine open what the sink is called, and
// gets the stream; applier.Restore reads it. Raft's main thread waits, so no
// entry is applied in between, and applier skips what Raft repeats.
//
// A durable replica writes snapshots of its own, too, on a thread of Raft's that does not
// know of an install: ended late, one would take the place of the newer one that has just
// been installed, on disk and in Raft's memory of its newest. So there is only one or the
// other: an install has the replica's own snapshot given up, and is refused until it has
// ended; the leader tries again.
type snapshots struct {
	group *Group
	disk  raft.SnapshotStore // nil: in memory

	mu       sync.Mutex
	next     uint64
	arriving map[uint64]*arrival
	filling  atomic.Int32 // how many are in arriving
	writing  bool         // a snapshot of the replica's own
	givenUp  atomic.Bool  // it is not wanted any more
	// forced is where Raft begins again after ForceConfiguration.
	forced *raft.SnapshotMeta
	// marked is what the replica's own snapshot is of. Raft, which asked for it, may have
	// counted less (fast_path.go). Its FSM goroutine sets it before its snapshot thread goes on.
	marked position
	// opened is what the FSM goroutine is about to restore; only it uses it.
	opened *raft.SnapshotMeta
}

// arrival is a stream that a leader is sending.
type arrival struct {
	stream io.Reader
	at     position
	meta   *raft.SnapshotMeta // once Raft has agreed to it
}

const (
	nowID       = "now"
	arrivalID   = "arrival-%d"
	handleBytes = 8
)

var (
	errWriting    = errors.New("the replica is busy writing a snapshot")
	errInstalling = errors.New("the replica is busy loading a snapshot from the leader")
)

// List implements raft.SnapshotStore.
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	if s.group.running.Load() {
		return []*raft.SnapshotMeta{{Version: 1, ID: nowID}}, nil
	}
	if s.forced != nil {
		return []*raft.SnapshotMeta{s.forced}, nil
	}
	if s.disk != nil {
		return s.disk.List()
	}
	return nil, nil
}

// Open implements raft.SnapshotStore.
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if id == nowID {
		meta, marked, err := s.take()
		if err != nil {
			return nil, nil, err // not a nil *stream in an interface
		}
		return meta, marked, nil
	}
	var handle uint64
	if n, _ := fmt.Sscanf(id, arrivalID, &handle); n == 1 {
		return s.claim(handle)
	}
	if s.disk == nil {
		return nil, nil, fmt.Errorf("cannot find snapshot %q", id)
	}
	meta, r, err := s.disk.Open(id)
	s.opened = meta
	return meta, r, err
}

// take waits for the group's turn, and marks the state.
func (s *snapshots) take() (*raft.SnapshotMeta, *stream, error) {
	end, err := s.group.awaitFillTurn()
	if err != nil {
		return nil, nil, err
	}
	meta, marked, err := s.mark()
	if err != nil {
		end()
		return nil, nil, err
	}
	marked.end = end
	return meta, marked, nil
}

// awaitFillTurn waits until no other group of the node fills a replica, and returns what ends
// this one's turn. All fills share the line, so one by one they are done no later than side
// by side, the first ones sooner: they have less to catch up with, and what the replicas
// that they replace leave is given back little by little. Who may need the replica to
// commit does not wait, nor does the meta group, whose state is small.
func (g *Group) awaitFillTurn() (end func(), err error) {
	term := g.Leads()
	if term == 0 || g.opts.ID == 0 {
		return func() {}, nil
	}
	turn := g.opts.Budget.fill
	select {
	case turn <- struct{}{}:
	case <-g.wire.stop:
		return nil, errMuted
	}
	if !g.current(term) { // who leads now asks anew
		<-turn
		return nil, ErrNotLeader
	}
	return func() { <-turn }, nil
}

// resyncSnapshot is a Snapshot that accounts for its memory separately if it is sent to a replica.
type resyncSnapshot interface{ ForResync() }

// measuredSnapshot is a Snapshot that reports the share that has been written, from 0 to 1. Progress must not block.
type measuredSnapshot interface{ Progress() float64 }

// mark marks the state between two entries, and holds the log from there.
func (s *snapshots) mark() (*raft.SnapshotMeta, *stream, error) {
	g := s.group
	a := &g.applier
	a.mu.Lock()
	defer a.mu.Unlock()
	// A leader whose term is not open yet may have to fill a follower first, if
	// it needs that one to commit.
	if g.raft().State() != raft.Leader || g.broken.Load() {
		return nil, nil, ErrNotLeader
	}
	snap, err := a.machine.Snapshot()
	if err != nil {
		return nil, nil, err
	}
	if r, ok := snap.(resyncSnapshot); ok {
		r.ForResync()
	}
	meta := &raft.SnapshotMeta{
		Version: 1, ID: nowID, Index: a.at.index, Term: a.at.term,
		Configuration: a.raftConfig.Clone(), ConfigurationIndex: a.configuration.Index,
		Size: handleBytes, // Raft on the other side counts what it copies: the handle
	}
	return meta, &stream{snapshot: slicedSnapshot{snap, g}, meta: meta, log: g.log, hold: g.log.hold(a.at.index, snap)}, nil
}

// incoming looks at an install before Raft does.
func (s *snapshots) incoming(rpc *raft.RPC, args *raft.InstallSnapshotRequest) bool {
	if s.stale(args.LastLogIndex, args.LastLogTerm) {
		// All that the snapshot covers is here: there is nothing to destroy for it.
		rpc.Respond(&raft.InstallSnapshotResponse{Term: max(args.Term, s.group.raft().CurrentTerm()), Success: args.Term >= s.group.raft().CurrentTerm()}, nil)
		return false
	}
	src, err := s.source(rpc.Reader, args)
	if err != nil {
		rpc.Respond(nil, err)
		return false
	}
	own := *args
	rpc.Command = &own
	handle, err := s.admit(&arrival{stream: src, at: position{args.LastLogIndex, args.LastLogTerm}})
	if err != nil {
		rpc.Respond(nil, err)
		return false
	}
	s.forget(rpc, handle)
	if s.disk != nil {
		rpc.Reader = &sized{r: src, size: &own.Size}
		return true
	}
	own.Size = handleBytes
	rpc.Reader = bytes.NewReader(binary.BigEndian.AppendUint64(nil, handle))
	return true
}

// admit notes an arrival, unless a snapshot of the replica's own is being written.
func (s *snapshots) admit(a *arrival) (handle uint64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writing {
		s.givenUp.Store(true)
		return 0, errWriting
	}
	s.next++
	s.arriving[s.next] = a
	s.filling.Add(1)
	return s.next, nil
}

// writeOwn writes a snapshot of the replica's own, unless one is being installed.
func (s *snapshots) writeOwn(write func() error) error {
	s.mu.Lock()
	if len(s.arriving) > 0 {
		s.mu.Unlock()
		return errInstalling
	}
	s.writing = true
	s.givenUp.Store(false)
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		s.writing = false
		s.mu.Unlock()
	}()
	return write()
}

// ownSink is the file of a replica's own snapshot, which may be given up.
type ownSink struct {
	raft.SnapshotSink
	givenUp *atomic.Bool
}

func (s ownSink) Write(p []byte) (int, error) {
	if s.givenUp.Load() {
		return 0, errInstalling
	}
	return s.SnapshotSink.Write(p)
}

// source returns the true stream: what Raft would read, or what that names.
func (s *snapshots) source(r io.Reader, args *raft.InstallSnapshotRequest) (io.Reader, error) {
	t, ok := s.group.opts.Transport.(streamer)
	if !ok {
		return r, nil
	}
	handle, err := io.ReadAll(io.LimitReader(r, 64))
	if err != nil {
		return nil, err
	}
	return t.Stream(handle)
}

// forget drops the arrival when Raft has answered.
func (s *snapshots) forget(rpc *raft.RPC, handle uint64) {
	answer := rpc.RespChan
	own := make(chan raft.RPCResponse, 1)
	rpc.RespChan = own
	go func() {
		var a raft.RPCResponse
		select {
		case a = <-own:
		case <-s.group.wire.stop:
			a.Error = errMuted
		}
		s.mu.Lock()
		delete(s.arriving, handle)
		s.filling.Add(-1)
		s.mu.Unlock()
		answer <- a
	}()
}

// stale reports that the state here, or the log, holds all that a snapshot up to an entry does.
func (s *snapshots) stale(index, term uint64) bool {
	if s.group.witness.Load() {
		return false
	}
	return index <= s.group.applier.index.Load() || s.group.log.termAt(index) == term
}

// Create implements raft.SnapshotStore. Raft's main thread calls it for an
// install, once it has agreed to the leader's term; Raft's snapshot thread for a file.
func (s *snapshots) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, cIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	if s.awaits(position{index, term}) && s.stale(index, term) {
		// Entries came in between. To drop them would take back what was answered.
		return nil, errDuplicate
	}
	if s.disk != nil {
		if s.awaits(position{index, term}) {
			return s.disk.Create(version, index, term, c, cIndex, t)
		}
		file, err := s.disk.Create(version, s.marked.index, s.marked.term, c, cIndex, t)
		if err != nil {
			return nil, err
		}
		return ownSink{file, &s.givenUp}, nil
	}
	return &sink{store: s, meta: &raft.SnapshotMeta{Version: version, Index: index, Term: term, Configuration: c, ConfigurationIndex: cIndex}}, nil
}

// awaits reports whether a leader is sending a snapshot of a position: it tells
// an install from a snapshot of this replica's own.
func (s *snapshots) awaits(at position) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.arriving {
		if a.at == at {
			return true
		}
	}
	return false
}

// claim gives an arrival to the FSM goroutine.
func (s *snapshots) claim(handle uint64) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.arriving[handle]
	if a == nil || a.meta == nil {
		return nil, nil, errors.New("the leader has stopped sending the snapshot")
	}
	s.opened = a.meta
	return a.meta, io.NopCloser(a.stream), nil
}

// sink takes the handle that Raft copies.
type sink struct {
	store  *snapshots
	meta   *raft.SnapshotMeta
	handle []byte
}

// ID implements raft.SnapshotSink.
func (s *sink) ID() string { return s.meta.ID }

// Write implements raft.SnapshotSink.
func (s *sink) Write(p []byte) (int, error) {
	s.handle = append(s.handle, p...)
	return len(p), nil
}

// Cancel implements raft.SnapshotSink.
func (s *sink) Cancel() error { return nil }

// Close implements raft.SnapshotSink.
func (s *sink) Close() error {
	if len(s.handle) != handleBytes {
		return errFrame
	}
	handle := binary.BigEndian.Uint64(s.handle)
	s.meta.ID = fmt.Sprintf(arrivalID, handle)
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	if a := s.store.arriving[handle]; a != nil {
		a.meta = s.meta
	}
	return nil
}

// sized tells Raft the length of a stream when it has ended: Raft compares it
// with what it copied only then.
type sized struct {
	r    io.Reader
	n    int64
	size *int64
}

func (s *sized) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	s.n += int64(n)
	*s.size = s.n
	return n, err
}

// stream is a snapshot on its way to a follower. It writes itself (bus), or is read (others).
type stream struct {
	snapshot Snapshot
	meta     *raft.SnapshotMeta // Raft reads it again after the install
	closed   bool
	log      *log
	hold     *hold
	kept     atomic.Bool // the hold has passed to the peer
	end      func()      // of the group's turn

	once sync.Once
	pipe *io.PipeReader
	done chan struct{}
}

// WriteTo implements io.WriterTo.
func (s *stream) WriteTo(w io.Writer) (int64, error) {
	err := writeFramed(io.MultiWriter(w, counter{&s.hold.sent}), s.snapshot)
	return s.hold.sent.Load(), err
}

type counter struct{ n *atomic.Int64 }

func (c counter) Write(p []byte) (int, error) {
	c.n.Add(int64(len(p)))
	return len(p), nil
}

// Read implements io.Reader.
func (s *stream) Read(p []byte) (int, error) {
	s.once.Do(func() {
		r, w := io.Pipe()
		s.pipe, s.done = r, make(chan struct{})
		go func() {
			defer close(s.done)
			_, err := s.WriteTo(w)
			w.CloseWithError(err)
		}()
	})
	return s.pipe.Read(p)
}

// Close implements io.Closer: Raft calls it when the install has ended, well or not.
func (s *stream) Close() error {
	if s.closed { // by retake
		return nil
	}
	s.closed = true
	if s.pipe != nil {
		s.pipe.Close()
		<-s.done
	}
	s.snapshot.Close()
	s.end()
	if !s.kept.Load() {
		s.log.release(s.hold)
	}
	return nil
}
