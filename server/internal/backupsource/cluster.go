package backupsource

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/url"
	"slices"
	"strconv"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/backup"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/shard"
)

// A partition's leader takes its snapshot. Other nodes forward their clients' requests to it:
//
//	request: u8 operation | uvarint partition, snapshot number or cut ID
//	reply:   result | u8 status

// Operations of a request.
const (
	opBegin uint8 = iota // the result is a backup.Mark in JSON
	opRead
	opEnd

	opCut    // the result is a list of nodes in JSON
	opStream // the result is a backup.Stream in JSON
	opDiscard
)

// Statuses of a reply. The status comes last, because a chunk has spare capacity at its end.
const (
	statusFailed uint8 = iota // the result is the text of an error
	statusOK
	statusEnded
)

// clusterCopier takes snapshots of a cluster's partitions.
type clusterCopier struct {
	*Source
	shards *shard.Log
	member *membership.Membership
}

func (c clusterCopier) partitions() int { return c.shards.Layout().Durable().Count() }

func (c clusterCopier) begin(p int) (backup.Mark, error) {
	leader := c.shards.Leader(p)
	if leader == "" {
		return backup.Mark{}, errNoLeader(p)
	}
	answer, _, err := c.call(leader, opBegin, uint64(p))
	if err != nil {
		return backup.Mark{}, asCopyError(leader, err)
	}
	var mark backup.Mark
	if err := json.Unmarshal(answer, &mark); err != nil {
		return backup.Mark{}, errCopyLost(leader, err)
	}
	return mark, nil
}

func (c clusterCopier) read(node string, number uint64) ([]byte, error) {
	chunk, ended, err := c.call(node, opRead, number)
	if err != nil || ended {
		return nil, asCopyError(node, err)
	}
	return chunk, nil
}

func (c clusterCopier) end(node string, number uint64) {
	c.call(node, opEnd, number) //nolint:errcheck // an unread snapshot is discarded after a timeout
}

// asCopyError converts the error of a request into a reply, and nil into nil.
func asCopyError(node cluster.NodeID, err error) error {
	var text protocol.Error
	if err == nil || errors.As(err, &text) {
		return err
	}
	return errCopyLost(node, err)
}

// call sends a request to a node, which may be this one, and waits for the reply.
func (c clusterCopier) call(node cluster.NodeID, op uint8, n uint64) (answer []byte, ended bool, err error) {
	self := c.member.Node()
	if self == nil {
		return nil, false, admin.ErrNotJoined
	}
	type reply struct {
		body []byte
		err  error
	}
	answered := make(chan reply, 1)
	self.CallAsync(node, membership.CallCopy, binary.AppendUvarint([]byte{op}, n), func(b []byte, err error) {
		if node != self.ID() { // the connection reuses its buffer
			b = append([]byte(nil), b...)
		}
		answered <- reply{b, err}
	})
	r := <-answered
	if r.err != nil {
		return nil, false, r.err
	}
	if len(r.body) == 0 {
		return nil, false, cluster.ErrUnknown
	}
	last := len(r.body) - 1
	answer = r.body[:last]
	if r.body[last] == statusFailed {
		return nil, false, protocol.Error(answer)
	}
	return answer, r.body[last] == statusEnded, nil
}

// serve handles a request from any node, including this one.
func (c clusterCopier) serve(_ cluster.NodeID, body []byte, reply func([]byte)) {
	d := pack.Reader{Rest: body}
	op, n := d.Byte(), d.Uvarint()
	work := func() {
		answer, err := c.handle(op, n)
		if err != nil {
			answer = append([]byte(err.Error()), statusFailed)
		}
		reply(answer)
	}
	if d.Bad || !c.shards.Go(work) {
		reply(nil)
	}
}

func (c clusterCopier) handle(op uint8, n uint64) ([]byte, error) {
	switch op {
	case opBegin, opCut:
		pass, ok := c.shards.Enter() // until the open snapshot postpones a split
		if !ok {
			return nil, errNoLeader(0)
		}
		defer pass.Leave()
		if op == opBegin {
			return jsonReply(c.beginLocal(int(n)))
		}
		nodes, err := c.shards.Cut(n)
		if err != nil {
			return nil, errCopy(err)
		}
		return jsonReply(nodes, nil)
	case opStream:
		return jsonReply(c.streamCut(n))
	case opDiscard:
		c.shards.DiscardCut(n)
		return []byte{statusEnded}, nil
	case opRead:
		chunk, err := c.copies.Next(n)
		if err != nil {
			return nil, errCopy(err)
		}
		if chunk == nil {
			return []byte{statusEnded}, nil
		}
		return append(chunk, statusOK), nil
	}
	c.copies.End(n)
	return []byte{statusEnded}, nil
}

func jsonReply(result any, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	b, err := json.Marshal(result)
	return append(b, statusOK), err
}

// beginLocal starts a snapshot of a partition that this node leads.
func (c clusterCopier) beginLocal(p int) (backup.Mark, error) {
	if !c.shards.Layout().Durable().Has(p) {
		return backup.Mark{}, errNoPartition(c.shards.Layout().Durable().Count())
	}
	ctx, cancel := context.WithTimeout(context.Background(), markTimeout)
	defer cancel()
	marked, err := c.shards.Mark(ctx, p)
	if err != nil {
		return backup.Mark{}, errNoLeader(p)
	}
	sn := c.o.Disk.SnapshotOfPart(c.partitionLabel(p))
	sn.Past = c.o.Now().UnixMilli()
	c.streams.Add(1)
	number, err := c.copies.Begin(func(ctx context.Context, out io.Writer) error {
		defer c.streams.Add(-1)
		_, err := sn.StreamMarked(ctx, marked, out)
		return err
	})
	if err != nil {
		marked.Close()
		c.streams.Add(-1)
		return backup.Mark{}, errCopy(err)
	}
	mark := backup.Mark{Node: c.member.Node().ID(), Copy: number, Partition: p, Keys: int64(marked.Keys()), Time: sn.Past, Rules: c.shards.Colocation().Version}
	if c.member.Node().Meta().Split != nil {
		mark.Partitions = c.partitions()
	}
	return mark, nil
}

// describe adds the cluster metadata and the addresses of the members.
func (c clusterCopier) describe(b *backup.Shared, encrypted bool) {
	node := c.member.Node()
	if node == nil {
		return
	}
	s := node.Meta()
	b.Cluster, b.Auto, b.Settings = s.Name, s.Split != nil, map[string]string{}
	b.Colocated, b.Rules = s.Colocation.Rules.Words(), s.Colocation.Version
	b.Retention.CacheDatabases = s.Cache.Databases
	for name, value := range s.Settings { // order: the result is a map
		if !c.o.Config.Secret(name) {
			b.Settings[name] = value
		}
	}
	for name, text := range s.Prefixes { // order: sorted below
		if plain, err := url.QueryUnescape(name); err == nil && text != "" && text != command.PrefixDropped {
			b.Prefixes = append(b.Prefixes, newPrefix(plain, text))
		}
	}
	slices.SortFunc(b.Prefixes, func(x, y backup.Prefix) int { return cmp.Compare(x.Name, y.Name) })
	for _, n := range node.Topology().Nodes {
		if n.Port != 0 {
			b.Members = append(b.Members, net.JoinHostPort(n.Host, strconv.Itoa(n.ClientPort(encrypted))))
		}
	}
}
