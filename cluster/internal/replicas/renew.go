package replicas

import (
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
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

// RenewLoop has all files follow the first key.
func (h *Host) RenewLoop() {
	var first string
	var since, tried time.Time
	var failed error
	for ; h.proc.Context().Err() == nil; h.proc.SleepOrStop(alarm.UntilNext(lookAtKeysEvery)) {
		now := time.Now()
		if id := h.options.Keys.Keys().ID(); id != first || since.IsZero() {
			first, since, tried = id, now, time.Time{}
		}
		if now.Sub(tried) < renewAgainAfter || now.Sub(since) > renewFor && failed == nil {
			continue
		}
		tried = now
		if failed = h.renewFiles(); failed != nil && h.proc.Context().Err() == nil {
			h.log.Warn("cannot re-encrypt some files with the new encryption key; retrying. Do not remove the old keys from encryption-key-file yet", "dir", h.me.Dir(), "error", failed)
		}
	}
}

func (h *Host) renewFiles() error {
	faults := h.metadata.Renew()
	if h.wal != nil {
		faults = append(faults, h.wal.Renew())
	}
	for _, old := range h.oldWALs.all() {
		if old.wal != nil {
			faults = append(faults, old.wal.Renew())
		}
	}
	return errtext.Join(faults...)
}
