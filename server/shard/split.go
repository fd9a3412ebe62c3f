package shard

import (
	"context"
	"errors"
	"time"

	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
)

// Seal waits until no request is in progress, and keeps new ones from beginning until Unseal or SetUnsplit.
func (l *Log) Seal(ctx context.Context) error {
	for !l.TrySeal() {
		if ctx.Err() != nil {
			return errors.New("requests are still in progress")
		}
		for _, r := range l.replicas {
			r.ReleaseBlocked()
		}
		time.Sleep(time.Millisecond)
	}
	for _, r := range l.replicas {
		if r.Leads() && !r.Settled() {
			return errors.New("it is still moving colocated keys")
		}
	}
	return nil
}

// SetUnsplit implements cluster.Splitter.
func (l *Log) SetUnsplit(unsplit bool) error {
	defer l.Unseal()
	l.DropReadLeases()
	return replica.ChangeLayout(l.replicas, func() {
		l.Memory().SuspendForLayout(func() uint8 {
			l.Keyspace.SetUnsplit(unsplit)
			return l.Kind(host.CastUsage)
		})
	})
}
