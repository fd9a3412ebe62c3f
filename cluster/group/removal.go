package group

import (
	"errors"
	"slices"

	"github.com/hashicorp/raft"
)

// A server is never sent the entry that removes it. If it were the only one to have that when the leader dies, nobody
// could be elected: the others need its vote by the configuration before, and it refuses, since its log is longer.
// It would have to campaign itself (Raft dissertation, 4.2.2), which hashicorp/raft does only for a voter.
//
// No commit needs that server from this entry on, and for Raft a request that is not sent is one that was lost.

var errRemoved = errors.New("did not send the request, because the destination replica has been removed")

// removes reports whether one of the entries is the newest configuration, and lacks a server. Older ones
// do not count: they may be from before it was added.
func (l *log) removes(id raft.ServerID, entries []*raft.Log) bool {
	return slices.ContainsFunc(entries, func(e *raft.Log) bool {
		return e.Type == raft.LogConfiguration && e.Index == l.lastConfiguration() &&
			!slices.ContainsFunc(raft.DecodeConfiguration(e.Data).Servers, func(s raft.Server) bool { return s.ID == id })
	})
}
