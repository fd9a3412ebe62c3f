package server

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/script"
	"github.com/cachedserver/cached/server/shard/route"
)

// A transaction or script runs on the node that leads the partition of its keys. What
// a session there needs to know to run it for one here:
//
//	flags u8 | protocol u8 | database | user | client | [address] | [allowance] | guards, guard* | commands, (arguments, (length, bytes)*)* | (length, script)*
//
// with the numbers that have no width as varints. Nodes before meta.FeatureRelease6 ignore the scripts.

const (
	remoteExec        uint8 = 1 << iota // the commands are a transaction; else there is one
	remoteNoTouch                       // of the client
	remoteClusterPort                   // it is at the cluster port; told where all slots are in one partition
	remoteOneSlot                       // it is at the cluster port, where keys have one slot
	remotePipeline                      // the commands are the steps of a pipeline; since meta.FeatureRelease8
	remoteHashes                        // the scripts are listed by hash instead of by source; since meta.FeatureRelease8
	remoteAllowance                     // the reply has an allowance; since meta.FeatureRelease8
	remoteTracked                       // the reply lists undeclared reads (script_tracking.go); since meta.FeatureRelease8

	// remoteDeletion marks a DEL or UNLINK whose arguments are blocks of package keypack; since meta.FeatureRelease9.
	// It combines two flags that otherwise exclude each other.
	remoteDeletion = remoteExec | remotePipeline
)

// remoteAddress is a flag in the protocol byte: the call has the client's address; since meta.FeatureRelease10.
const remoteAddress uint8 = 1 << 7

// remoteCall is by what a batch is known that came from another node.
type remoteCall struct {
	origin, seq uint64
	home        int    // the partition that it was sent to
	client      uint64 // on the node of origin
	address     []byte // of the client, if it was sent
	oneSlot     bool   // it is at the cluster port
	message     []byte // holds the arguments and the guards
	err         error  // the batch was not run to its end

	allowance int64                     // see command.Attempt.Allowance
	scripts   map[string]*script.Script // sent with the batch, by hash
}

// identify gives a batch that came from elsewhere its number.
func (s *session) identify(b *engine.Batch) {
	if s.remote != nil {
		b.Origin, b.Seq, b.Home = s.remote.origin, s.remote.seq, s.remote.home
	}
}

// oneSlot tells whether the client goes by Redis Cluster's rule, that keys used together have one slot.
func (s *session) oneSlot() bool { return s.onClusterPort || s.remote != nil && s.remote.oneSlot }

// origin is the client that the session runs for, and the node that it is on; 0: this one.
func (s *session) origin() (client, node uint64) {
	if s.remote != nil {
		return s.remote.client, s.remote.origin
	}
	return s.conn.ID(), 0
}

// clientAddr returns the address of the client that the session runs for.
func (s *session) clientAddr() string {
	if s.remote != nil && len(s.remote.address) > 0 {
		return string(s.remote.address)
	}
	return s.conn.RemoteAddr()
}

// sendsAddress reports whether the leader may have to name the client: a script can be slow, flush a database or be denied a command.
func (s *session) sendsAddress(calls []request.Call) bool {
	return slices.ContainsFunc(calls, func(q request.Call) bool { return request.RunsScript(q.Cmd) }) &&
		s.srv.member.Supports(meta.FeatureRelease10)
}

// pack describes what is to run elsewhere. If the calls may publish, it first waits for the
// delivery of the session's earlier messages. The router releases the result.
func (s clusterSession) pack(t *engine.Batch, calls []request.Call, flags uint8) []byte {
	if (s.published || s.sequenced != nil) && slices.ContainsFunc(calls, mayPublish) {
		s.awaitPublished()
	}
	if s.sendsHashes(t) {
		flags |= remoteHashes
	}
	if s.settings.NoTouch() {
		flags |= remoteNoTouch
	}
	if s.onClusterPort && s.cluster.shards.Layout().Single() {
		flags |= remoteClusterPort
	}
	if s.oneSlot() {
		flags |= remoteOneSlot
	}
	if t.Attempt.Allowance > 0 {
		flags |= remoteAllowance
	}
	if s.undeclared != nil && s.srv.member.Supports(meta.FeatureRelease8) {
		flags |= remoteTracked
	}
	b := []byte{flags, byte(s.proto.Load())}
	b = binary.AppendUvarint(b, uint64(s.db.Load()))
	b = pack.AppendBytes(b, s.user().Name())
	b = binary.AppendUvarint(b, s.conn.ID())
	if s.sendsAddress(calls) {
		b[1] |= remoteAddress
		b = pack.AppendBytes(b, s.clientAddr())
	}
	if flags&remoteAllowance != 0 {
		b = binary.AppendUvarint(b, uint64(t.Attempt.Allowance))
	}
	b = binary.AppendUvarint(b, uint64(len(t.Guards)))
	for i := range t.Guards {
		b = t.Guards[i].Append(b)
	}
	b = binary.AppendUvarint(b, uint64(len(calls)))
	size := route.ForwardHeader + listedHashSize
	for _, q := range calls {
		size += (1 + len(q.Args)) * binary.MaxVarintLen32
		for _, a := range q.Args {
			size += len(a)
		}
	}
	buf := bufpool.Get(len(b) + size) // growing in steps would copy large values repeatedly
	b = append(buf, b...)
	for _, q := range calls {
		b = binary.AppendUvarint(b, uint64(len(q.Args)))
		for _, a := range q.Args {
			b = pack.AppendBytes(b, a)
		}
	}
	if flags&(remoteExec|remotePipeline) != 0 {
		b = s.srv.appendScripts(b, calls, flags&remoteHashes != 0)
	}
	if cap(b) != cap(buf) { // the scripts have outgrown it
		bufpool.Release(buf)
	}
	return b
}

var errRemoteCall = errors.New("the node that holds the keys cannot parse the request; check that all nodes run the same release")

// serveRemoteCall runs a transaction or script for a session of another node, on a
// goroutine that may wait, and returns what it replied.
func (m *clusterMode) serveRemoteCall(body []byte, home int, origin, seq uint64) (reply []byte, err error) {
	srv := m.srv
	if len(body) < 2 {
		return nil, errRemoteCall
	}
	flags, u := body[0], pack.Reader{Rest: body[2:]}
	s := &session{srv: srv, conn: network.Detached(0), created: srv.clock.Millis(), remote: &remoteCall{origin: origin, seq: seq, home: home, message: body, oneSlot: flags&remoteOneSlot != 0}}
	defer s.reservation.Init(srv.ks.Reservations()).Release()
	s.set(authenticated)
	s.onClusterPort = flags&remoteClusterPort != 0
	s.settings.SetNoTouch(flags&remoteNoTouch != 0)
	s.proto.Store(int32(body[1] &^ remoteAddress))
	s.db.Store(int32(u.Uvarint()))
	name := u.Bytes()
	user := srv.auth.Users().Lookup(string(name))
	switch {
	case u.Bad:
		return nil, errRemoteCall
	case user == nil:
		return nil, fmt.Errorf("ACL user %q does not exist on the node that holds the keys", name)
	case int(s.db.Load()) >= srv.ks.Databases():
		return nil, fmt.Errorf("database %d does not exist on the node that holds the keys", s.db.Load())
	}
	s.identity.Store(&identity{user: user})
	s.remote.client = u.Uvarint()
	if body[1]&remoteAddress != 0 {
		s.remote.address = bytes.Clone(u.Bytes())
	}
	if flags&remoteAllowance != 0 {
		s.remote.allowance = int64(u.Uvarint())
	}
	if flags&remoteTracked != 0 {
		s.undeclared = newUndeclaredReads()
	}
	calls, guards, ok := srv.unpackCalls(&u)
	if !ok {
		return nil, errRemoteCall
	}
	if err := s.unpackScripts(&u, flags&remoteHashes != 0); err != nil {
		return nil, err
	}
	defer s.unsubscribeAll() // nodes of the first release send SUBSCRIBE, too
	defer m.session(s).awaitPublished()
	return m.session(s).runFor(calls, guards, flags)
}

// countFailure counts a reply that another node wrote, from mark on, among those of this one, if
// it is an error.
func countFailure(out *protocol.Writer, mark int) (failed bool) {
	reply, _ := out.Since(mark)
	if len(reply) == 0 || reply[0] != '-' {
		return false
	}
	text := string(reply[1 : len(reply)-len("\r\n")])
	out.Truncate(mark)
	out.ErrorAsIs(text)
	return true
}

func (srv *Server) unpackCalls(u *pack.Reader) (calls []request.Call, guards []engine.Guard, ok bool) {
	for range u.Uvarint() {
		g := engine.ReadGuard(u)
		if u.Bad {
			return nil, nil, false
		}
		guards = append(guards, g)
	}
	for range u.Uvarint() {
		n := u.Uvarint()
		if u.Bad || n == 0 || n > uint64(len(u.Rest)) {
			return nil, nil, false
		}
		args := make([][]byte, n)
		for i := range args {
			args[i] = u.Bytes()
		}
		cmd, err := srv.table.Resolve(args)
		if err != nil {
			return nil, nil, false
		}
		calls = append(calls, request.Call{Cmd: cmd, Args: args})
	}
	return calls, guards, !u.Bad
}

// runFor is what the session was made for.
func (s clusterSession) runFor(calls []request.Call, guards []engine.Guard, flags uint8) ([]byte, error) {
	var out protocol.Writer
	l := s.srv.contexts.Get().(*execContext)
	defer s.srv.giveBack(l)
	l.begin(s.session, &out, s.srv.clock.Millis())
	w := s.newWorkerCall(l)
	if flags&remoteDeletion == remoteExec {
		tx := &transaction{queue: calls, guards: guards, lent: true}
		for _, q := range calls {
			tx.flags |= q.Cmd.Flags
		}
		tx.n.Store(int32(len(calls)))
		s.tx.Store(tx)
		calls = []request.Call{s.srv.execCall()}
	}
	switch {
	case flags&remoteDeletion == remoteDeletion:
		if len(calls) != 1 || !calls[0].Cmd.DeletesKeys() {
			return nil, errRemoteCall
		}
		s.remote.err = s.deletePacked(l.load(calls[0].Cmd, calls[0].Args[:1]), calls[0].Args[1:])
	case flags&remotePipeline != 0:
		steps := parseSteps(calls)
		if len(steps) == 0 {
			return nil, errRemoteCall
		}
		s.remote.err = s.transactSteps(l.load(steps[0].Cmd, steps[0].Args), steps).Err
		for _, st := range steps {
			s.noteSlowCall(st.Cmd, st.Args, l.call.Now, st.ns)
		}
	case len(calls) == 1:
		l.call.Cmd, l.call.Args = calls[0].Cmd, calls[0].Args
		s.acquireForBatch(&l.call)
		if s.run(l, calls[0].Cmd, calls[0].Args); w.executed > 0 || request.RunsScript(calls[0].Cmd) {
			s.noteSlowCall(calls[0].Cmd, calls[0].Args, l.call.Now, w.executed)
		}
	default:
		return nil, errRemoteCall
	}
	if s.remote.err != nil {
		return nil, s.remote.err
	}
	s.undeclared.writeTrailer(&out)
	if reply, whole := out.Bytes(); whole && len(reply) < cap(reply) {
		return reply, nil
	}
	return out.AppendTo(make([]byte, 0, out.Len()+1)), nil // the log inserts a status byte
}

// execCall is the call that runs a transaction.
func (srv *Server) execCall() request.Call {
	name := []byte("EXEC")
	return request.Call{Cmd: srv.table.Lookup(name), Args: [][]byte{name}}
}

// failRemoteCall notes that a batch which came from elsewhere was not run to its end.
func (s *session) failRemoteCall(err error) {
	if s.remote != nil {
		s.remote.err = err
	}
}

// portableCall is the call as any node can run it: with the script and not its sum.
func (h *scriptHost) portableCall() request.Call {
	c := h.call
	if !strings.HasPrefix(c.Cmd.Name, "EVALSHA") {
		return request.Call{Cmd: c.Cmd, Args: c.Args}
	}
	args := append([][]byte(nil), c.Args...)
	args[0] = []byte(strings.Replace(c.Cmd.Name, "SHA", "", 1))
	args[1] = []byte(h.script.Body)
	return request.Call{Cmd: c.Cmd, Args: args}
}
