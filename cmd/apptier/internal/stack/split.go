package stack

import (
	"context"

	"github.com/cachedserver/cached/cmd/apptier/internal/access"
)

// GrowCache adds nodes to the cluster of region 1 until it has count nodes, and waits until the cached
// keys are spread over them. It requests the split, because a cluster that is in use would wait ten minutes.
// The web servers and workers keep their configuration.
func (s *Stack) GrowCache(ctx context.Context, count int) error {
	if err := s.startNodes(1, count); err != nil {
		return err
	}
	if err := s.WaitCache(ctx); err != nil {
		return err
	}
	c, err := s.DialNode(ctx, clusterAddr(s.Nodes()[0].Addr), access.Admin)
	if err != nil {
		return err
	}
	admin := Watch{c}
	defer admin.Close()
	err = untilSuccess(ctx, "the cache to split its partition", func() error {
		if status, err := admin.status(ctx); err == nil && status.Cache.Partitions > 1 { // an unconfirmed attempt has succeeded
			return nil
		}
		_, err := admin.Do(ctx, "NODE", "SPLIT", "CACHE")
		return err
	})
	if err != nil {
		return err
	}
	return s.WaitCache(ctx)
}

// Layout describes how a cluster spreads its keys.
type Layout struct {
	Partitions int // of the cache
	Nodes      int // nodes that hold at least one replica
}

// Layout returns the layout of the cluster of region 1.
func (s *Stack) Layout(ctx context.Context) (Layout, error) {
	w, err := s.NewWatch(s.Nodes()[0].Addr)
	if err != nil {
		return Layout{}, err
	}
	defer w.Close()
	var status settled
	err = untilSuccess(ctx, "the status of the cache", func() (err error) {
		status, err = w.status(ctx)
		return err
	})
	l := Layout{Partitions: status.Cache.Partitions}
	for _, n := range status.Nodes {
		if n.Replicas > 0 {
			l.Nodes++
		}
	}
	return l, err
}
