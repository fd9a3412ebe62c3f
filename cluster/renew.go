package cluster

import (
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/internal/errtext"
)

// When the first key of Options.Keys changes, what is there is written again: the metadata and
// its snapshots, the log of the partitions and theirs. node.json follows in the join loop,
// which owns the identity. Only then nothing needs the older keys any more.

const (
	lookAtKeysEvery = time.Second
	renewAgainAfter = 10 * time.Second
	renewFor        = 5 * time.Minute // a snapshot that was begun with the former key may end so late
)

// renewLoop has all files follow the first key.
func (n *Node) renewLoop() {
	var first string
	var since, tried time.Time
	var failed error
	for ; n.ctx.Err() == nil; n.sleepOrStop(alarm.UntilNext(lookAtKeysEvery)) {
		now := time.Now()
		if id := n.options.Keys.Keys().ID(); id != first || since.IsZero() {
			first, since, tried = id, now, time.Time{}
		}
		if now.Sub(tried) < renewAgainAfter || now.Sub(since) > renewFor && failed == nil {
			continue
		}
		tried = now
		if failed = n.renewFiles(); failed != nil && n.ctx.Err() == nil {
			n.log.Warn("cannot re-encrypt some files with the new encryption key; retrying. Do not remove the old keys from encryption-key-file yet", "dir", n.me.Dir(), "error", failed)
		}
	}
}

func (n *Node) renewFiles() error {
	var faults []error
	if n.metadata.group.Load() != nil && n.metadata.store != nil {
		faults = append(faults, n.metadata.store.Renew())
		snapshots, err := datadir.OpenMetaSnapshots(n.me.Dir(), n.options.Keys)
		if err == nil {
			err = snapshots.Renew()
		}
		faults = append(faults, err)
	}
	if n.wal != nil {
		faults = append(faults, n.wal.Renew())
	}
	for _, old := range n.oldWALs.all() {
		if old.wal != nil {
			faults = append(faults, old.wal.Renew())
		}
	}
	return errtext.Join(faults...)
}
