package load

import (
	"maps"
	"slices"

	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/rdb"
)

// Databases maps the chosen databases of a source to those of a target. No two have the same
// target. A nil map chooses all databases, and keeps their numbers.
type Databases map[int]int

// Same returns the map that chooses databases and keeps their numbers. It is nil if the list is empty.
func Same(list []int) (d Databases) {
	if len(list) > 0 {
		d = Databases{}
	}
	for _, db := range list {
		d[db] = db
	}
	return d
}

// Has reports whether a database of the source is chosen.
func (d Databases) Has(db int) bool {
	_, ok := d[db]
	return ok || d == nil
}

// Target returns the number that a chosen database has on the target.
func (d Databases) Target(db int) int {
	if to, ok := d[db]; ok {
		return to
	}
	return db
}

// Source returns the database that is copied to a database of the target, if there is one.
func (d Databases) Source(target int) (db int, ok bool) {
	for from, to := range d { // order: at most one matches
		if to == target {
			return from, true
		}
	}
	return target, d == nil
}

// Sources returns the sorted keys of the map.
func (d Databases) Sources() []int { return slices.Sorted(maps.Keys(d)) }

// Targets returns the sorted values of the map.
func (d Databases) Targets() []int { return slices.Sorted(maps.Values(d)) }

// Split divides databases of the source into the chosen ones and the others.
func (d Databases) Split(list []int) (chosen, others []int) {
	for _, db := range list {
		if d.Has(db) {
			chosen = append(chosen, db)
		} else {
			others = append(others, db)
		}
	}
	return chosen, others
}

// Describe returns what decides whether a key of a chosen database can be evicted.
func (d Databases) Describe(key Key, t rdb.Type, isInteger bool) retention.Key {
	kind, _ := t.Kind()
	return retention.Key{From: key.DB, To: d.Target(key.DB), Name: key.Name, IsString: kind == rdb.String, IsInteger: isInteger, HasTTL: key.ExpireAt != 0}
}

// KeyOf returns the key of an entry.
func KeyOf(e *rdb.Entry) Key { return Key{DB: e.DB, Name: string(e.Key), ExpireAt: e.ExpireAt} }
