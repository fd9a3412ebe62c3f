package control

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/internal/layout"
)

// SetKind makes one attempt to move databases to the partitions of a kind, where they start empty. It leaves alone
// those that are already there. After ErrUnknown, the metadata shows the outcome. After any other error, no key was
// deleted. See "Switching a database" in cluster/COLOCATION.md.
func (co *Coordinator) SetKind(ctx context.Context, kind layout.Kind, databases ...int) error {
	s := co.metadata.Meta() // the attempt's number proves that no database has switched since
	databases = slices.DeleteFunc(slices.Clone(databases), func(db int) bool { return s.Layout().KindIn(db) == kind })
	if len(databases) == 0 {
		return nil
	}
	if err := s.CheckSwitch(databases); err != nil {
		return errtext.Reword(ErrChangeRefused, "%v", err)
	}
	if err := s.CheckColocation(); err != nil {
		return err
	}
	if kind == layout.Cache {
		if err := co.checkCacheable(ctx, s, databases); err != nil {
			return err
		}
	}

	begin := meta.Command{Kind: meta.BeginSwitch, Attempt: s.Colocation.Decided + 1, Databases: databases, Period: replicas.SplitTimeout}
	if err := co.attemptMove(ctx, begin, func(context.Context) error { return nil }); err != nil {
		return err
	}
	co.log.Info("changed the kind of databases, which start empty", "databases", databases, "kind", kind.String())

	ctx, cancel := context.WithTimeout(ctx, replicas.SplitTimeout)
	defer cancel()
	local.PollEvery(ctx, time.Millisecond, func() bool { return co.replicas.HasLeaders(kind) }) //nolint:errcheck // requests wait for a new cache too
	return nil
}

// checkCacheable scans the durable partitions for keys that the cache could not keep as promised.
func (co *Coordinator) checkCacheable(ctx context.Context, s *meta.State, databases []int) error {
	sizes, err := co.measureDurable(ctx, s, replicas.SplitRequest{Step: replicas.StepCheckCache, Move: true, Databases: databases})
	if err != nil || len(sizes) == 0 {
		return err
	}
	group := slices.Min(slices.Collect(maps.Keys(sizes)))
	return errtext.Reword(ErrChangeRefused, "the cache cannot hold the %s (%d found); nothing was changed. Move them to another database, or delete them", group, sizes[group].Keys)
}
