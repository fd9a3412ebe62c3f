package group

import (
	"errors"

	"github.com/hashicorp/raft"
)

// Raft opens a snapshot for a follower whose entries are gone, whether that one answers or not, and
// keeps it while the transport dials. For so long no other group of the node could fill a replica,
// and the partition could not be backed up. So the snapshot is closed, and taken
// again when the follower answers.

var errNoAnswer = errors.New("the destination replica is not responding")

// isSilent tells whether a peer's last heartbeat has failed, or is overdue. A heartbeat to one that hangs
// takes seconds to fail, and a snapshot for it would hold the log for so long, until writes wait.
func (g *Group) isSilent(p *peer) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	// A snapshot that is read slowly keeps every overwritten or evicted value in the leader's memory.
	return p.expendable.Load() || p.silent.Load() || p.contact > 0 && g.opts.Now()-p.contact >= g.leadership.heartbeatInterval()*4/3
}

// retake closes a snapshot that was taken for a silent peer, and returns another once the peer
// answers. It writes the new position into the request, and into what Raft has of the old one.
func (s *snapshots) retake(old *stream, p *peer, args *raft.InstallSnapshotRequest) (*stream, error) {
	_ = old.Close() // it returns no error
	if err := s.group.awaitAnswer(p, args.Term); err != nil {
		return nil, err
	}
	meta, fresh, err := s.take()
	if err != nil {
		return nil, err
	}
	*old.meta = *meta
	args.LastLogIndex, args.LastLogTerm = meta.Index, meta.Term
	args.Configuration, args.ConfigurationIndex = raft.EncodeConfiguration(meta.Configuration), meta.ConfigurationIndex
	return fresh, nil
}

// awaitAnswer waits until a silent peer answers. It has no timeout, because each error would lengthen
// Raft's pause between two attempts (backoff.go).
func (g *Group) awaitAnswer(p *peer, term uint64) error {
	for g.isSilent(p) {
		if !g.replicatesTo(p.id, term) {
			return errNoAnswer
		}
		if !g.wire.sleep(g.opts.Timings.Heartbeat / 10) {
			return errMuted
		}
	}
	return nil
}
