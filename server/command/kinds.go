package command

import (
	"github.com/cachedserver/cached/internal/layout"
)

// One request uses one kind of partition, so that durable data never waits for the cache. See cluster/CACHE.md.

// Databases returns the databases that a call names in its arguments, as far as they are valid numbers.
func (c *Command) Databases(args [][]byte) (list []int) {
	var words [][]byte
	switch c.Name {
	case "SELECT", "SWAPDB":
		words = args[1:]
	case "MOVE":
		words = args[2:]
	case "COPY":
		for i := 3; i+1 < len(args); i++ {
			if equalFold(args[i], "DB") {
				i++
				words = append(words, args[i])
			}
		}
	}

	for _, word := range words {
		if n, err := parseInt32(word); err == "" && n >= 0 {
			list = append(list, n)
		}
	}
	return list
}

// WrittenDB returns the database in which a call in database db stores data.
func (c *Command) WrittenDB(db int, args [][]byte) int {
	if c.Is(NamesDatabase) {
		if named := c.Databases(args); len(named) > 0 {
			return named[len(named)-1]
		}
	}
	return db
}

// CheckKinds refuses a call in database db that would use both kinds of partition. In a transaction or script, which
// atomic indicates, a call cannot leave the kind of db either.
func (c *Command) CheckKinds(l *layout.Cluster, db, databases int, args [][]byte, atomic bool) error {
	if len(l.CacheDatabases()) == 0 {
		return nil
	}

	kind := l.KindIn(db)
	switch {
	case !atomic && c.Name == "SELECT":
		return nil
	case atomic && (c.Name == "FLUSHALL" || c.Is(DropsTags) && kind == layout.Durable): // cached values would survive them
		return ErrMixesKinds
	}

	for i, other := range c.Databases(args) {
		switch {
		case other >= databases: // the command reports it
			return nil
		case i == 0 && c.Is(Swaps) && !atomic: // the selected database takes no part
			kind = l.KindIn(other)
		case l.KindIn(other) != kind:
			return ErrMixesKinds
		}
	}
	return nil
}
