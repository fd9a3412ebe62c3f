package server

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/url"
	"strconv"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/backup"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/membership"
)

// A partition is copied by the node that leads it. Other nodes ask it for what their clients
// want of the copy:
//
//	question: u8 what | uvarint partition, number of the copy, or ID of the cut
//	answer:   what was asked for | u8 copyFailed, copyGoes or copyEnded

// Questions about copies.
const (
	askBegin uint8 = iota // answered by a backup.Mark in JSON
	askPiece
	askEnd

	// These require meta.FeatureRelease6.
	askCut    // answered by a list of nodes in JSON
	askStream // answered by a backup.Stream in JSON
	askDiscard
)

// What stands behind an answer, where a piece has room for it.
const (
	copyFailed uint8 = iota // before it is the text of an error
	copyGoes
	copyEnded
)

// clusterCopier copies partitions of a cluster.
type clusterCopier struct{ srv *Server }

func (c clusterCopier) begin(p int) (backup.Mark, error) {
	leader := c.srv.shards.Leader(p)
	if leader == "" {
		return backup.Mark{}, errNobodyCopies(p)
	}
	answer, _, err := c.ask(leader, askBegin, uint64(p))
	if errors.Is(err, cluster.ErrUnhandled) {
		release := "unknown"
		if info, known := c.srv.Node().Topology().Node(leader); known {
			release = info.Release
		}
		return backup.Mark{}, errOlderLeader(p, leader, release)
	}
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
	piece, ended, err := c.ask(node, askPiece, number)
	if err != nil || ended {
		return nil, asCopyError(node, err)
	}
	return piece, nil
}

func (c clusterCopier) end(node string, number uint64) {
	c.ask(node, askEnd, number) //nolint:errcheck // a copy that is not ended ends when nobody reads it
}

// asCopyError is what a client is told; nil: nothing was wrong.
func asCopyError(node cluster.NodeID, err error) error {
	var said protocol.Error
	if err == nil || errors.As(err, &said) {
		return err
	}
	return errCopyLost(node, err)
}

// ask has a node, this one or another, answer a question.
func (c clusterCopier) ask(node cluster.NodeID, what uint8, n uint64) (answer []byte, ended bool, err error) {
	here := c.srv.Node()
	if here == nil {
		return nil, false, cluster.ErrClosed
	}
	type reply struct {
		body []byte
		err  error
	}
	answered := make(chan reply, 1)
	here.CallAsync(node, membership.CallCopy, binary.AppendUvarint([]byte{what}, n), func(b []byte, err error) {
		if node != here.ID() { // it is the connection's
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
	if r.body[last] == copyFailed {
		return nil, false, protocol.Error(answer)
	}
	return answer, r.body[last] == copyEnded, nil
}

// serveCopy answers a question of another node, or of this one.
func (srv *Server) serveCopy(_ cluster.NodeID, body []byte, reply func([]byte)) {
	d := pack.Reader{Rest: body}
	what, n := d.Byte(), d.Uvarint()
	work := func() {
		answer, err := srv.answerCopy(what, n)
		if err != nil {
			answer = append([]byte(err.Error()), copyFailed)
		}
		reply(answer)
	}
	if d.Bad || !srv.shards.Begin(work) {
		reply(nil)
	}
}

func (srv *Server) answerCopy(what uint8, n uint64) ([]byte, error) {
	switch what {
	case askBegin:
		return copyAnswer(srv.copyPartition(int(n)))
	case askCut:
		nodes, err := srv.shards.Cut(n)
		if err != nil {
			return nil, errCopy(err)
		}
		return copyAnswer(nodes, nil)
	case askStream:
		return copyAnswer(srv.streamCut(n))
	case askDiscard:
		srv.shards.DiscardCut(n)
		return []byte{copyEnded}, nil
	case askPiece:
		piece, err := srv.copies.Next(n)
		if err != nil {
			return nil, errCopy(err)
		}
		if piece == nil {
			return []byte{copyEnded}, nil
		}
		return append(piece, copyGoes), nil
	}
	srv.copies.End(n)
	return []byte{copyEnded}, nil
}

func copyAnswer(result any, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	b, err := json.Marshal(result)
	return append(b, copyGoes), err
}

// copyPartition begins a copy of a partition that this node leads.
func (srv *Server) copyPartition(p int) (backup.Mark, error) {
	if p >= srv.shards.Partitions() {
		return backup.Mark{}, errNoPartition
	}
	ctx, cancel := context.WithTimeout(context.Background(), markPatience)
	defer cancel()
	marked, err := srv.shards.Mark(ctx, p)
	if err != nil {
		return backup.Mark{}, errNobodyCopies(p)
	}
	sn := srv.disk.SnapshotOfPart(srv.partitionLabel(p))
	sn.Past = srv.now().UnixMilli()
	number, err := srv.copies.Begin(func(ctx context.Context, out io.Writer) error {
		_, err := sn.StreamMarked(ctx, marked, out)
		return err
	})
	if err != nil {
		marked.Close()
		return backup.Mark{}, errCopy(err)
	}
	return backup.Mark{Node: srv.Node().ID(), Copy: number, Partition: p, Keys: int64(marked.Keys()), Time: sn.Past}, nil
}

// describeCluster adds what the cluster has agreed upon.
func (srv *Server) describeCluster(b *backup.Shared) {
	node := srv.Node()
	if node == nil {
		return
	}
	s := node.Meta()
	b.Cluster, b.Settings = s.Name, map[string]string{}
	for name, value := range s.Settings { // order: a map comes of it
		if !srv.config.Secret(name) {
			b.Settings[name] = value
		}
	}
	for name, said := range s.Prefixes { // order: sorted below
		if plain, err := url.QueryUnescape(name); err == nil && said != "" && said != command.PrefixDropped {
			b.Prefixes = append(b.Prefixes, prefixForBackup(plain, said))
		}
	}
	sortPrefixes(b.Prefixes)
	for _, n := range node.Topology().Nodes {
		if n.Port != 0 {
			b.Members = append(b.Members, net.JoinHostPort(n.Host, strconv.Itoa(n.Port)))
		}
	}
}
