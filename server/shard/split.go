package shard

import (
	"context"
	"errors"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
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
	return l.changeLayout(l.replicas[:l.Layout().Cache().First()], func() { l.Keyspace.SetUnsplit(unsplit) })
}

// SetCache implements cluster.Splitter.
func (l *Log) SetCache(count int, c meta.Cache) error {
	cache, change := l.Layout().Cache(), func() { l.AdoptCache(count, c) }
	if count == cache.Count() {
		change()
		return nil
	}
	return l.changeLayout(l.replicas[cache.First():], change)
}

// changeLayout calls change, which changes the number of partitions of the kind that the replicas have.
func (l *Log) changeLayout(replicas []*replica.Replica, change func()) error {
	defer l.Unseal()
	l.DropReadLeases()
	return replica.ChangeLayout(replicas, func() {
		l.Memory().SuspendForLayout(func() uint8 {
			change()
			return l.UsageKind()
		})
	})
}
