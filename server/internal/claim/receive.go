package claim

import (
	"time"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/reserve"
)

// A request that waits while it arrives stays in its socket, where TCP slows the client down.

const (
	// uploadWait replaces the usual deadline while many requests wait in their sockets, because all would continue together.
	uploadWait = 30 * time.Second
	// deletionLag delays a refusal, because a follower applies deletions after they were acknowledged.
	deletionLag = 200 * time.Millisecond
)

// Upload is the state of a long command, whose arguments are received into buffers of the store.
type Upload struct {
	route    reserve.Route // of its arguments
	fitting  int64         // the size for which eviction is known to make room
	delayed  bool          // it has waited for deletionLag
	scripted bool
}

// Receive decides whether the rest of the incomplete request in text may be read. projected is the result of
// request.ProjectedSize. behind means that earlier commands of the pipeline are in flight.
func (c *Claim) Receive(in Incoming, text []byte, projected int64, behind bool) Wait {
	n, received, maxMemory := c.node, int64(len(text)), c.node.Keyspace.MaxMemory()
	pressed := c.conn.Unread() && n.Network.InputPressed()
	size := likelySize(in, received, projected, pressed)

	// Buffer space comes first. The reservation of a transaction belongs to its queue, and not to this command.
	if !behind && (in.InMulti || !c.Held()) {
		if ticket := c.conn.AdmitCommand(size, received); ticket != nil {
			return Wait{Buffers, ticket}
		}
	}

	switch {
	case size <= largeRequest || maxMemory == 0 || !in.Authenticated:
		return Wait{}
	case behind:
		return Wait{For: Earlier}
	case pressed && !c.Held(): // it needs only its turn so far
		return c.request(reserve.Need{Peak: size, Deadline: time.Now().Add(uploadWait)}, in.Queued)
	}

	// In a cluster, the leader admits the copies of a write.
	route := reserve.Appended
	if received >= reserve.Slack && !n.clustered() && !in.InMulti {
		if cmd := request.CommandOf(n.Table, text); cmd != nil && cmd.Is(command.Write) {
			route |= n.writeRoute(in.DB, nil)
		}
	}
	return c.reserve(reserve.Estimate(received-received%reserve.Slack, route, maxMemory), size, in.Queued)
}

// NewUpload returns the state of a long command whose arguments begin with head. scripted means that it may run a script.
func (n *Node) NewUpload(db int, head [][]byte, scripted bool) Upload {
	return Upload{route: n.writeRoute(db, head), scripted: scripted}
}

// ReceiveLong reserves the copies of a long command, whose buffers hold buffered bytes. It refuses a write that cannot
// fit, before keys are evicted in vain.
func (c *Claim) ReceiveLong(in Incoming, u *Upload, buffered int64) (Wait, error) {
	// A script may not write at all, so keys are evicted for it, but it is not refused.
	ks, grows := c.node.Keyspace, in.Cmd.Is(command.DenyOOM)
	if in.Size < reserve.Slack || ks.MaxMemory() == 0 || !ks.Evicts() || !grows && !u.scripted {
		return Wait{}, nil
	}

	if grows && u.fitting < in.Size {
		switch most := c.node.largestWrite(buffered); {
		case in.Size <= most:
			u.fitting = in.Size
		case u.delayed:
			return Wait{}, errCannotFit(in.Size, most)
		default:
			u.delayed = true
			return Wait{Memory, admit.NewTicket(c.wake).WithTimeout(deletionLag)}, nil
		}
	}
	return c.reserve(longBytes(in, u.route, buffered, ks.MaxMemory()), in.Size, in.Queued), nil
}

// ReceiveSpooled reserves the memory to load the part of a complete request that is in a temporary file.
func (c *Claim) ReceiveSpooled(in Incoming, inFile int64) Wait {
	return c.reserve(inFile, in.Size, in.Queued)
}

// AdmitQueued makes a transaction wait before it queues a command of the given size while client buffers overflow.
func (c *Claim) AdmitQueued(size int64) Wait {
	if ticket := c.conn.AdmitInput(size); ticket != nil {
		return Wait{Buffers, ticket}
	}
	return Wait{}
}

// Queue pauses a transaction whose queue grows faster than the node evicts. It takes the queue's size before and after
// the latest command.
func (c *Claim) Queue(before, after int64) Wait {
	if before/QueueStep == after/QueueStep {
		return Wait{}
	}

	// The previous step is now part of the queue, which is charged to the client.
	c.reservation.Spend(c.reservation.Size())
	return c.reserve(QueueStep, after, after)
}

// Limit returns the size of the client's largest request, or 0 if there is no limit.
func (n *Node) Limit(in Incoming) int64 {
	bounded := n.Config.Int("maxmemory-clients") == 0 && !in.NoEvict // if set, it closes the client as in Redis
	return requestLimit(n.Keyspace.MaxMemory(), n.ClientBound.Load(), bounded)
}

// CheckSize refuses a long command that is too large. in.Size counts its long arguments, and other counts the rest.
func (n *Node) CheckSize(in Incoming, other int64) error {
	switch limit := n.Limit(in); {
	case limit > 0 && in.Size+other > limit:
		return ErrTooLarge(in.Size+other, limit, n.Keyspace.MaxMemory())
	case n.clustered() && in.Cmd.Is(command.Write):
		return n.Cluster.CheckWriteSize(in.Size)
	}
	return nil
}

// ForeseeRefusal returns an error if the request is a replicated write that is bound to be refused.
func (n *Node) ForeseeRefusal(in Incoming) error {
	ks, cmd := n.Keyspace, in.Cmd
	if cmd == nil || !cmd.Is(command.Write) || !n.clustered() {
		return nil
	}
	if err := n.Cluster.CheckWriteSize(in.Size); err != nil && !in.InMulti {
		return err
	}
	if !cmd.Is(command.DenyOOM) || !ks.Evicts() || cmd.OneKey() == 0 && !ks.Layout().In(in.DB).Single() { // its parts may fit
		return nil
	}

	// A write within the eviction share may fit after pending deletions.
	if most := n.largestWrite(0); in.Size > max(most, reserve.Eviction.Of(ks.MaxMemory())) {
		return errCannotFit(in.Size, most)
	}
	return nil
}

// Spools reports whether a request of the projected size should be received into a temporary file. wanted means that
// it will probably never be loaded, whatever its size.
func (n *Node) Spools(in Incoming, wanted bool) bool {
	// An input buffer grows in steps, so its capacity reaches the limit before its contents do.
	limit := n.Limit(in)
	if limit == 0 || in.Size <= limit*2/3 && !wanted {
		return false
	}

	// A lower limit on client buffers closes the client, as in Redis.
	clients := n.ClientBound.Load()
	return n.Config.Int("client-query-buffer-limit") >= limit && (clients <= 0 || clients >= limit || in.NoEvict)
}

// largestWrite counts all reservations as free memory, and also the buffered bytes of the write itself.
func (n *Node) largestWrite(buffered int64) int64 {
	ks := n.Keyspace
	return largestWrite(buffered+ks.ChargedTo(reserve.Requests)-ks.Over(), ks.Evictable(), ks.MaxMemory(), n.clustered())
}

// writeRoute returns the temporary copies of a long write whose arguments begin with head.
func (n *Node) writeRoute(db int, head [][]byte) reserve.Route {
	if !n.clustered() && !n.Engine.Journaled() {
		return 0
	}

	route := reserve.Logged
	if n.clustered() && len(head) > 1 && n.Cluster.Forwards(db, head[1]) { // this node keeps the request for a retry
		route |= reserve.Sent
	}
	if n.clustered() && n.Config.Bool("appendonly") && n.Keyspace.Layout().KindIn(db) == layout.Durable || !n.clustered() && n.EncryptsLog() {
		route |= reserve.Persisted
	}
	return route
}
