package replicas

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/internal/status"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/dirlist"
)

// copies are those here whose partition has no leader.
func (h *Host) copies() (list []status.ReplicaAccount) {
	h.each(func(r *replica) {
		if leader, _ := r.group.Leader(); leader != "" || r.broken.Load() || r.cache {
			return
		}
		c := status.ReplicaAccount{Partition: r.p, Epoch: r.epoch, CopyStatus: status.CopyStatus{Node: h.me.Node, Keys: -1, Age: h.age(r)}}
		if c.Term, c.Index = r.group.End(); c.Index == 0 {
			return
		}
		if size := h.options.Size; size != nil {
			_, c.Keys = size(r.p)
		}
		list = append(list, c)
	})
	s := h.metadata.StoredMeta()
	if h.metadata.AwaitsMetaLeader() { // its replicas are on disk and not open yet
		for p, part := range s.DurablePartitions() {
			if r := part.Find(h.me.Node); r != nil && r.Role != meta.Learner && !s.Dead(r) {
				list = append(list, status.ReplicaAccount{Partition: p, Epoch: part.Epoch,
					CopyStatus: status.CopyStatus{Node: h.me.Node, Keys: -1, Age: seconds(time.Since(h.logWrittenAt))}})
			}
		}
	}
	for _, k := range h.reportRecoverable(s) {
		if k.Index == 0 || k.Partition >= len(s.Partitions) {
			continue
		}
		if slices.ContainsFunc(h.formerReplicas(s, s.Partitions[k.Partition]), func(r meta.Replica) bool { return r.Generation == k.Generation }) {
			list = append(list, status.ReplicaAccount{Partition: k.Partition, Epoch: s.Partitions[k.Partition].Epoch,
				CopyStatus: status.CopyStatus{Node: h.me.Node, Term: k.Term, Index: k.Index, Keys: -1, Age: seconds(time.Since(h.logWrittenAt))}})
		}
	}
	return list
}

// age is how old a copy's state may be: it has all that was acknowledged so long ago.
func (h *Host) age(r *replica) int64 {
	age, known := r.group.Fresh()
	if led := r.ledUntil.Load(); led != 0 && (!known || time.Since(time.Unix(0, led)) < age) {
		age, known = time.Since(time.Unix(0, led)), true
	}
	switch {
	case known:
	case h.logWrittenAt.IsZero():
		age = time.Since(h.proc.Started())
	default:
		age = time.Since(h.logWrittenAt)
	}
	return seconds(age)
}

func seconds(d time.Duration) int64 { return int64(d / time.Second) }

// lastWritten is when anything was written to a log last, before this start opened it.
func lastWritten(dir string) (last time.Time) {
	segments, _ := dirlist.Match(filepath.Join(dir, "log"), "", ".wal") //nolint:errcheck // opening the WAL reports it
	for _, path := range segments {
		if info, err := os.Stat(path); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}
