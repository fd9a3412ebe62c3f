package server

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/backup"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/persist"
)

// beginAll takes a snapshot of all partitions at one point in time (see shard.Log.Cut), and starts
// a stream on each node that holds a part of it.
func (c clusterCopier) beginAll() (streams []backup.Stream, err error) {
	here, leader := c.srv.Node(), c.srv.shards.Leader(0)
	if here == nil || leader == "" {
		return nil, errNobodyCopies(0)
	}
	if here.Feature() < meta.FeatureRelease6 {
		return nil, errCutUnsupported
	}
	id := c.srv.entropy()
	var nodes []cluster.NodeID
	if err := c.askJSON(leader, askCut, id, &nodes); err != nil {
		c.abandon(id, nil)
		return nil, err
	}
	streams = make([]backup.Stream, len(nodes))
	for i, node := range nodes {
		if err := c.askJSON(node, askStream, id, &streams[i]); err != nil {
			c.abandon(id, streams[:i])
			return nil, err
		}
	}
	return streams, nil
}

// abandon releases the snapshots of a failed cut. A node that misses the message releases them
// after a timeout.
func (c clusterCopier) abandon(id uint64, started []backup.Stream) {
	here := c.srv.Node()
	for _, n := range here.Topology().Nodes {
		here.Cast(n.ID, membership.CallCopy, binary.AppendUvarint([]byte{askDiscard}, id))
	}
	for _, s := range started {
		here.Cast(s.Node, membership.CallCopy, binary.AppendUvarint([]byte{askEnd}, s.Copy))
	}
}

func (c clusterCopier) askJSON(node cluster.NodeID, what uint8, n uint64, result any) error {
	answer, _, err := c.ask(node, what, n)
	if err == nil {
		err = json.Unmarshal(answer, result)
	}
	return asCopyError(node, err)
}

// streamCut starts the stream of this node's part of a cut.
func (srv *Server) streamCut(id uint64) (backup.Stream, error) {
	cut := srv.shards.ClaimCut(id)
	if cut == nil {
		return backup.Stream{}, errNoCopy
	}
	partitions := slices.Sorted(maps.Keys(cut.Snapshots))
	stream := backup.Stream{Node: srv.Node().ID(), Partitions: partitions, Time: cut.Time}
	for _, p := range partitions {
		stream.Keys += int64(cut.Snapshots[p].Keys())
	}
	sn := srv.disk.SnapshotOfPart("")
	sn.Past = cut.Time
	number, err := srv.copies.BeginUrgent(cut.Set.Behind, func(ctx context.Context, out io.Writer) error {
		defer cut.Close()
		var files []persist.SetFile
		for _, p := range partitions {
			files = append(files, persist.SetFile{Part: srv.partitionLabel(p), Keys: cut.Snapshots[p], Out: backup.FrameWriter{Out: out, Partition: p}})
		}
		return sn.StreamSet(ctx, cut.Set, files)
	})
	if err != nil {
		cut.Close()
		return backup.Stream{}, errCopy(err)
	}
	stream.Copy = number
	return stream, nil
}

// partitionLabel identifies a partition in its RDB file.
func (srv *Server) partitionLabel(p int) string {
	return fmt.Sprintf("partition %d of %d", p, srv.shards.Partitions())
}
