package shard

import (
	"encoding/binary"
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/wire"
)

// What package mirror needs of the partitions that this node leads.

// SetMirrors tells what the cluster's metadata says of mirrors, by name: see tellMirrors.
func (l *Log) SetMirrors(list []Mirror) { l.mirrors.Store(&list) }

// tellMirrors has the state of a partition that we lead say of mirrors what the metadata does.
func (pt *partition) tellMirrors() {
	want := pt.log.mirrors.Load()
	if want == nil || !pt.Leads() || !pt.log.host.Supports(meta.FeatureRelease4) {
		return
	}
	var have []Mirror
	if list := pt.mirrors.Load(); list != nil {
		have = *list
	}
	same := func(a, b Mirror) bool { return a.Name == b.Name && a.Version == b.Version }
	if slices.EqualFunc(have, *want, same) {
		return
	}
	body := binary.AppendUvarint([]byte{mirrorsAre}, uint64(len(*want)))
	for i := range *want {
		body = (*want)[i].append(body)
	}
	pt.proposeUnqueued(wire.KindMirrors, body, nil)
}

// SetCursor notes in a partition that we lead how far a mirror has come. What is lost on the way is
// sent again.
func (l *Log) SetCursor(p int, name string, c Cursor) {
	l.parts[p].proposeUnqueued(wire.KindMirrors, c.append(pack.AppendBytes([]byte{mirrorHasCome}, name)), nil)
}

// MirrorState is what a partition's state has of a mirror.
type MirrorState struct {
	Term    uint64 // of our leadership; 0: we do not lead the partition
	Known   bool   // the partition has heard of the mirror; else the rest says nothing
	Epoch   uint64 // of the partition; terms and orders start again in a new one
	Cursor  Cursor
	Changes uint64         // order of the last change
	Lost    uint64         // of a key deleted up to this change no mark may be left
	Expired uint64         // the mark of a change up to this one may have expired before it was sent; see shortlived.go
	Emptied uint64         // order of the last change that may have emptied any database
	Flushed map[int]uint64 // by database, the order of the last change that emptied only that one; read-only
	Time    int64          // ms; the partition's
}

// MirrorState tells how far a mirror of a version has come in a partition.
func (l *Log) MirrorState(p int, name string, version uint64) (s MirrorState) {
	pt := l.parts[p]
	if !pt.Leads() {
		return s
	}
	s.Term = pt.leadTerm()
	list := pt.mirrors.Load()
	if list == nil {
		return s
	}
	i := slices.IndexFunc(*list, func(m Mirror) bool { return m.Name == name && m.Version == version })
	if i < 0 {
		return s
	}
	s = MirrorState{
		Term: s.Term, Known: true, Epoch: l.host.Epoch(p), Cursor: (*list)[i].Cursor, Changes: pt.changes.Load(),
		Lost: pt.lost.Load(), Emptied: pt.emptied.Load(), Flushed: pt.flushedDatabases(), Time: pt.now(),
	}
	if (*list)[i].Names || l.host.Keyspace.Version() < command.ListsChangesFrom {
		s.Expired = pt.shortLived.expired(s.Time)
	}
	return s
}
