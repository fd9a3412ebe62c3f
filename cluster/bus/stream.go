package bus

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/protocol/pack"
)

// HandleSize is the length of a snapshot's handle, which is all that Raft
// itself copies of a snapshot: the true stream is Transport.Stream's.
const HandleSize = 16

const handleMagic = "cbusnap1"

// answerStalls is how many times StreamStall Raft may take for the rest of the
// install once it has all bytes.
const answerStalls = 4

// streams are the snapshots that arrive now, by the number in their handle.
type streams struct {
	mu   sync.Mutex
	last uint64
	open map[uint64]*chunkReader
}

func (s *streams) add(r *chunkReader) (number uint64, handle []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = map[uint64]*chunkReader{}
	}
	s.last++
	s.open[s.last] = r
	return s.last, binary.LittleEndian.AppendUint64([]byte(handleMagic), s.last)
}

func (s *streams) remove(number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, number)
}

// Stream returns the snapshot stream that a handle (all bytes that Raft read as
// the snapshot) stands for. It is good until Raft answers the install; it may be
// read once. A broken stream is ErrBroken at Read, never a short one.
func (t *Transport) Stream(handle []byte) (io.Reader, error) {
	if len(handle) != HandleSize || string(handle[:8]) != handleMagic {
		return nil, fmt.Errorf("%w: invalid stream handle", ErrBroken)
	}
	s := &t.bus.streams
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.open[binary.LittleEndian.Uint64(handle[8:])]
	if r == nil {
		return nil, errtext.Reword(ErrBroken, "the snapshot transfer has already ended")
	}
	return r, nil
}

// InstallSnapshot implements raft.Transport. The length of data need not be
// known: args.Size is ignored. If data is an io.WriterTo it writes itself, as
// fast as the network, the receiver and the speed limit take it.
func (t *Transport) InstallSnapshot(id raft.ServerID, _ raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	nc, err := t.openStream(id, args)
	if err != nil {
		return unsent(string(id), err)
	}
	defer t.bus.untrack(nc)
	defer nc.Close()
	reply := make(chan error, 1)
	go func() { // ends when nc is closed
		reply <- readReply(nc, resp)
		nc.Close() // an answer before the end is a refusal: stop sending
	}()
	defer context.AfterFunc(t.ended(), func() { nc.Close() })()
	sendErr := t.sendStream(nc, data)
	if sendErr == nil {
		nc.SetReadDeadline(time.Now().Add(answerStalls * t.bus.opts.StreamStall))
	} else {
		nc.Close()
	}
	if err := <-reply; err != nil {
		if errors.Is(err, errReplied) { // an early reply also makes the send fail
			return errorReply(errors.Join(ErrUnknown, sendErr), string(id), err)
		}
		if sendErr != nil {
			err = sendErr
		}
		return unknown(string(id), err)
	}
	return nil
}

func (t *Transport) openStream(id raft.ServerID, args *raft.InstallSnapshotRequest) (net.Conn, error) {
	addr := t.bus.lookup(NodeOf(id))
	if addr == "" {
		return nil, errNoAddress
	}
	ctx, cancel := context.WithTimeout(t.ended(), t.bus.opts.DialTimeout)
	defer cancel()
	nc, peer, err := t.bus.dial(ctx, addr, purposeStream, NodeOf(id))
	if err != nil {
		return nil, err
	}
	if !t.bus.trackUsed(nc) {
		nc.Close()
		return nil, errtext.Classify(ErrRefused, ErrClosed)
	}
	if !t.bus.sameCluster(peer) {
		nc.Close()
		return nil, errtext.Reword(ErrRefused, "the two nodes are not in the same cluster yet")
	}
	m := t.message(raftInstall, t.remote(id))
	m.body = appendInstall(nil, args)
	frame := m.appendTo(append(beginFrame(nil), formWhole))
	endFrame(frame, 0)
	if _, err := nc.Write(frame); err != nil {
		t.bus.untrack(nc)
		nc.Close()
		return nil, err
	}
	return nc, nil
}

func (t *Transport) sendStream(nc net.Conn, data io.Reader) error {
	w := newChunkWriter(t.bus, nc)
	var err error
	if from, ok := data.(io.WriterTo); ok {
		_, err = from.WriteTo(w)
	} else {
		_, err = w.ReadFrom(data)
	}
	if err != nil {
		return err
	}
	return w.end()
}

func readReply(nc net.Conn, resp *raft.InstallSnapshotResponse) error {
	body, err := readFrame(nc)
	if err != nil {
		return err
	}
	c := pack.Reader{Rest: body}
	form, o, _, status := c.Byte(), op(c.Byte()), c.Uvarint(), c.Byte()
	if c.Bad || form != formWhole || o != opReply {
		return errFrame
	}
	if status != statusDone {
		return errtext.Classify(errReplied, refusal(c.Rest))
	}
	return decodeReply(raftInstall, c.Rest, resp)
}

// readFrame reads one frame and not a byte more.
func readFrame(nc net.Conn) ([]byte, error) {
	buf := make([]byte, frameHeader)
	if _, err := io.ReadFull(nc, buf); err != nil {
		return nil, err
	}
	_, _, need, err := cutFrame(buf)
	if err != nil {
		return nil, err
	}
	buf = append(buf, make([]byte, need-frameHeader)...)
	if _, err := io.ReadFull(nc, buf[frameHeader:]); err != nil {
		return nil, err
	}
	body, _, _, err := cutFrame(buf)
	return body, err
}

// streamAccepted is the receiver's side: it hands Raft the handle, and keeps the
// stream until Raft has answered.
func (b *Bus) streamAccepted(nc net.Conn, peer Peer) {
	defer nc.Close()
	if !b.trackUsed(nc) {
		return
	}
	defer b.untrack(nc)
	nc.SetReadDeadline(time.Now().Add(b.opts.DialTimeout))
	body, err := readFrame(nc)
	if err != nil {
		b.stats.malformed.Add(1)
		return
	}
	t, req, err := b.installArrived(body, peer)
	if err == nil {
		err = t.install(nc, req)
	}
	if err != nil {
		b.finishStream(nc, &message{kind: statusRefused, body: []byte(clip(err.Error()))})
	}
}

func (b *Bus) installArrived(body []byte, peer Peer) (*Transport, *raft.InstallSnapshotRequest, error) {
	c := pack.Reader{Rest: body}
	form, o, _, w := c.Byte(), op(c.Byte()), c.Uvarint(), raftKind(c.Byte())
	group, epoch, from, to := c.Uvarint(), c.Uvarint(), c.Bytes(), c.Bytes()
	if c.Bad || form != formWhole || o != opRaft || w != raftInstall {
		b.stats.malformed.Add(1)
		return nil, nil, errFrame
	}
	if !b.entitled(from, peer) {
		return nil, nil, errors.New("the sender is not a known member of the cluster")
	}
	t := b.find(group, epoch, to)
	if t == nil {
		b.stats.misaddressed.Add(1)
		return nil, nil, errors.New("no such replica")
	}
	req, err := decodeInstall(c.Rest)
	if err != nil {
		return nil, nil, err
	}
	sender := t.sender(from)
	req.ID, req.Addr, req.Leader, req.Size = sender, sender, sender, HandleSize
	return t, req, nil
}

// install has Raft install the snapshot that follows on the connection.
func (t *Transport) install(nc net.Conn, req *raft.InstallSnapshotRequest) error {
	number, handle := t.bus.streams.add(&chunkReader{nc: nc, bus: t.bus})
	defer t.bus.streams.remove(number)
	answer := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: req, Reader: bytes.NewReader(handle), RespChan: answer}
	if intercept := t.intercept.Load(); intercept == nil || (*intercept)(&rpc) {
		if err := t.submit(rpc); err != nil {
			return err
		}
	}
	select {
	case <-t.stop:
		return ErrClosed
	case r := <-answer:
		m := &message{kind: statusDone}
		if r.Error == nil {
			m.body, r.Error = appendReply(nil, r.Response)
		}
		if r.Error != nil {
			m.kind, m.body = statusFailed, []byte(clip(r.Error.Error()))
		}
		t.bus.finishStream(nc, m)
		return nil
	}
}

// submit gives Raft a request, for which it may wait: a stream has no one behind it.
func (t *Transport) submit(rpc raft.RPC) error {
	select {
	case t.consumer <- rpc:
		return nil
	case <-t.stop:
		return ErrClosed
	case <-time.After(t.bus.opts.RaftTimeout):
		t.bus.stats.overflow.Add(1)
		return errors.New("the replica is overloaded")
	}
}

// finishStream answers, and reads off what the sender still sends for a moment:
// closing with unread bytes would take the answer back.
func (b *Bus) finishStream(nc net.Conn, m *message) {
	m.op = opReply
	frame := m.appendTo(append(beginFrame(nil), formWhole))
	endFrame(frame, 0)
	nc.SetDeadline(time.Now().Add(b.opts.DialTimeout))
	if _, err := nc.Write(frame); err != nil {
		return
	}
	io.Copy(io.Discard, nc) //nolint:errcheck // until the sender closes, or time is up
}

// ended is a context that ends with the transport.
func (t *Transport) ended() context.Context { return stopped(t.stop) }

// stopped makes a context of a channel.
type stopped chan struct{}

// Deadline implements context.Context.
func (s stopped) Deadline() (time.Time, bool) { return time.Time{}, false }

// Done implements context.Context.
func (s stopped) Done() <-chan struct{} { return s }

// Err implements context.Context.
func (s stopped) Err() error {
	select {
	case <-s:
		return context.Canceled
	default:
		return nil
	}
}

// Value implements context.Context.
func (s stopped) Value(any) any { return nil }
