package server

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/membership"
)

// Operations of a membership.CallClients request, which extends a CLIENT subcommand to another node. The
// caller's node has checked permissions and syntax. A request is one of these bytes followed by
// its arguments. Numbers are uvarints, and a filter is a sequence of length-prefixed strings.
// A node replies with no bytes to a request that it cannot evaluate.
const (
	clientsList           uint8 = iota // filter; the reply is the node's ID base and its lines
	clientsKill                        // filter; the reply is a count
	clientsUnblockTimeout              // cluster-wide ID; the reply is a count
	clientsUnblockError                // cluster-wide ID; the reply is a count
)

func filterRequest(op uint8, filter [][]byte) []byte {
	request := []byte{op}
	for _, arg := range filter {
		request = pack.AppendBytes(request, arg)
	}
	return request
}

// mergeClientLists returns this node's CLIENT LIST lines and those of the other nodes, ordered by ID.
func (srv *Server) mergeClientLists(own []byte, filter [][]byte) (merged []byte) {
	type list struct {
		idBase uint64
		lines  []byte
	}
	lists := []list{{srv.clientIDBase.Load(), own}}
	srv.member.AskPeers(membership.CallClients, filterRequest(clientsList, filter), func(reply []byte) bool {
		if idBase, n := binary.Uvarint(reply); n > 0 {
			lists = append(lists, list{idBase, reply[n:]})
		}
		return false
	})
	slices.SortFunc(lists, func(a, b list) int { return cmp.Compare(a.idBase, b.idBase) })
	for _, l := range lists {
		merged = append(merged, l.lines...)
	}
	return merged
}

// killClientsElsewhere closes the matching connections of the other nodes, and returns how many they confirmed.
func (srv *Server) killClientsElsewhere(filter [][]byte) (killed int) {
	srv.member.AskPeers(membership.CallClients, filterRequest(clientsKill, filter), func(reply []byte) bool {
		n, _ := binary.Uvarint(reply)
		killed += int(n)
		return false
	})
	return killed
}

// unblockElsewhere runs CLIENT UNBLOCK for a client of another node.
func (s *session) unblockElsewhere(c *engine.Call, id uint64, withError bool) {
	op := clientsUnblockTimeout
	if withError {
		op = clientsUnblockError
	}
	unblock := func(out *protocol.Writer, _ func() bool) {
		var n uint64
		s.srv.member.AskPeers(membership.CallClients, binary.AppendUvarint([]byte{op}, id), func(reply []byte) bool {
			n, _ = binary.Uvarint(reply)
			return n > 0
		})
		out.Uint(n)
	}
	if s.onWorker() {
		unblock(c.Out, nil)
		return
	}
	s.putAside(c, unblock)
}

// serveClients handles membership.CallClients on its own goroutine, because visiting all sessions would stall the bus.
func (srv *Server) serveClients(_ cluster.NodeID, body []byte, reply func([]byte)) {
	request := bytes.Clone(body)
	go func() { reply(srv.runClientsRequest(request)) }()
}

func (srv *Server) runClientsRequest(request []byte) (reply []byte) {
	r := pack.Reader{Rest: request}
	switch op := r.Byte(); op {
	case clientsList:
		// Until the node has a number, its IDs are not unique and its clients are not served.
		if f, idBase := srv.readRemoteFilter(&r, true), srv.clientIDBase.Load(); f != nil && idBase != 0 {
			return append(binary.AppendUvarint(nil, idBase), srv.listClients(f, nil, idBase)...)
		}
	case clientsKill:
		if f := srv.readRemoteFilter(&r, false); f != nil {
			return binary.AppendUvarint(nil, uint64(srv.killClients(&f.clientFilter, nil)))
		}
	case clientsUnblockTimeout, clientsUnblockError:
		var reason protocol.Error
		if op == clientsUnblockError {
			reason = protocol.ErrUnblocked
		}
		return binary.AppendUvarint(nil, uint64(one(srv.unblock(srv.localClientID(r.Uvarint()), reason))))
	}
	return nil
}

// readRemoteFilter decodes the filter of a request. It returns nil if the filter is invalid on this node.
func (srv *Server) readRemoteFilter(r *pack.Reader, listing bool) *filterReader {
	var args [][]byte
	for len(r.Rest) > 0 && !r.Bad {
		args = append(args, r.Bytes())
	}
	f := &filterReader{srv: srv, now: time.Now().UnixMilli(), listing: listing, remote: true}
	if r.Bad || f.read(args) != nil {
		return nil
	}
	return f
}
