package shard

import (
	"context"
	"fmt"
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/store"
)

var _ cluster.Switcher = (*Log)(nil)

// MeasureUncacheable implements cluster.Switcher.
func (l *Log) MeasureUncacheable(ctx context.Context, p int, databases []int) (map[string]cluster.KeySize, error) {
	type group struct {
		what string
		db   int
	}
	found, marks, db := map[group]cluster.KeySize{}, l.replicas[p].Marks, l.Keyspace.View()
	db.RestrictTo(p)
	err := l.measure(ctx, p, func([]byte) bool { return true }, func(name store.EntryName, size cluster.KeySize) {
		g := group{db: name.DB}
		switch {
		case name.Mark || !slices.Contains(databases, name.DB):
			return
		case !name.Evictable:
			g.what = "protected keys"
		case marks.MirrorsValue(db, name.DB, name.Key):
			g.what = "mirrored values"
		default:
			return
		}
		found[g] = found[g].Plus(size)
	})

	sizes := map[string]cluster.KeySize{}
	for g, size := range found { // order: fills a map
		sizes[fmt.Sprintf("%s of database %d", g.what, g.db)] = size
	}
	return sizes, err
}
