package clients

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
	opList           uint8 = iota // filter; the reply is the node's ID base and its lines
	opKill                        // filter; the reply is a count
	opUnblockTimeout              // cluster-wide ID; the reply is a count
	opUnblockError                // cluster-wide ID; the reply is a count
	opInvalidate                  // see redirects.go
	opRenew                       // the same
)

const (
	// listTimeout is how long CLIENT LIST retries. It exceeds the time that gossip needs to detect a failure.
	listTimeout    = 10 * time.Second
	listRetryDelay = 100 * time.Millisecond
)

func filterRequest(op uint8, args [][]byte) []byte {
	request := []byte{op}
	for _, arg := range args {
		request = pack.AppendBytes(request, arg)
	}
	return request
}

// mergeLists returns this node's CLIENT LIST lines and those of the other nodes, ordered by ID. It omits the
// clients of failed nodes. It retries a node until that is decided, because workers such as RQ's exit on an error.
// A node in a minority cannot decide, because it may be the one that is cut off. It waits only as long as a write does.
func (r *Registry) mergeLists(own []byte, args [][]byte) ([]byte, error) {
	for began := time.Now(); ; time.Sleep(listRetryDelay) {
		merged, missing := r.collectLists(own, args)
		t := r.o.Member.Node().Topology()
		undecided := slices.ContainsFunc(missing, func(id cluster.NodeID) bool {
			n, ok := t.Node(id)
			return ok && n.Alive
		})
		timeout, minority := listTimeout, 2*len(missing) > len(t.Nodes)
		if minority {
			timeout = r.o.WriteTimeout
		}

		switch {
		case undecided && time.Since(began) < timeout:
		case undecided, minority:
			return nil, errListIncomplete(missing)
		default:
			return merged, nil
		}
	}
}

// collectLists is one attempt of mergeLists.
func (r *Registry) collectLists(own []byte, args [][]byte) (merged []byte, missing []cluster.NodeID) {
	type list struct {
		idBase uint64
		lines  []byte
	}
	lists := []list{{r.idBase.Load(), own}}
	missing = r.o.Member.AskPeers(membership.CallClients, filterRequest(opList, args), func(reply []byte) bool {
		if idBase, n := binary.Uvarint(reply); n > 0 {
			lists = append(lists, list{idBase, reply[n:]})
		}
		return false
	})
	slices.SortFunc(lists, func(a, b list) int { return cmp.Compare(a.idBase, b.idBase) })
	for _, l := range lists {
		merged = append(merged, l.lines...)
	}
	return merged, missing
}

// killElsewhere closes the matching connections of the other nodes, and returns how many they confirmed.
func (r *Registry) killElsewhere(args [][]byte) (killed int, missing []cluster.NodeID) {
	missing = r.o.Member.AskPeers(membership.CallClients, filterRequest(opKill, args), func(reply []byte) bool {
		n, _ := binary.Uvarint(reply)
		killed += int(n)
		return false
	})
	return killed, missing
}

// unblockElsewhere runs CLIENT UNBLOCK for a client of another node.
func (h Handler) unblockElsewhere(c *engine.Call, id uint64, withError bool) {
	op := opUnblockTimeout
	if withError {
		op = opUnblockError
	}
	unblock := func(out *protocol.Writer) {
		var n uint64
		missing := h.o.Member.AskPeers(membership.CallClients, binary.AppendUvarint([]byte{op}, id), func(reply []byte) bool {
			n, _ = binary.Uvarint(reply)
			return n > 0
		})
		if len(missing) > 0 {
			out.Error(errUnconfirmed(missing))
			return
		}
		out.Uint(n)
	}
	if h.Conn.OnWorker() {
		unblock(c.Out)
		return
	}
	h.Conn.Defer(c, unblock)
}

// ServeClients handles membership.CallClients on its own goroutine, because visiting all sessions would stall the bus.
func (r *Registry) ServeClients(from cluster.NodeID, body []byte, reply func([]byte)) {
	request := bytes.Clone(body)
	go func() { reply(r.runRequest(from, request)) }()
}

func (r *Registry) runRequest(from cluster.NodeID, request []byte) (reply []byte) {
	in := pack.Reader{Rest: request}
	switch op := in.Byte(); op {
	case opList:
		// Until the node has a number, its IDs are not unique and its clients are not served.
		if f, idBase := r.parseRemoteFilter(&in, true), r.idBase.Load(); f != nil && idBase != 0 {
			return append(binary.AppendUvarint(nil, idBase), r.list(&f.filter, nil, idBase, f.now)...)
		}
	case opInvalidate:
		return r.o.Redirects.serveInvalidate(&in)
	case opRenew:
		return r.o.Redirects.serveRenew(from, &in)
	case opKill:
		if f := r.parseRemoteFilter(&in, false); f != nil {
			return binary.AppendUvarint(nil, uint64(r.kill(&f.filter, nil)))
		}
	case opUnblockTimeout, opUnblockError:
		var reason protocol.Error
		if op == opUnblockError {
			reason = protocol.ErrUnblocked
		}
		var n uint64
		if r.unblock(r.LocalID(in.Uvarint()), reason) {
			n = 1
		}
		return binary.AppendUvarint(nil, n)
	}
	return nil
}

// parseRemoteFilter decodes the filter of a request. It returns nil if the filter is invalid on this node.
func (r *Registry) parseRemoteFilter(in *pack.Reader, listing bool) *filterParser {
	var args [][]byte
	for len(in.Rest) > 0 && !in.Bad {
		args = append(args, in.Bytes())
	}
	p := &filterParser{registry: r, now: r.o.Now().UnixMilli(), listing: listing, remote: true}
	if in.Bad || p.parse(args) != nil {
		return nil
	}
	return p
}
