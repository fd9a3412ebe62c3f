package command

import (
	"github.com/cachedserver/cached/internal/layout"
)

// One request uses one kind of partition, so that durable data never waits for the cache. See cluster/CACHE.md.

// Databases returns the databases that a call names in its arguments, as far as they are valid numbers.
func (c *Command) Databases(args [][]byte) (list []int) {
	c.EachDatabase(args, func(_, db int) { list = append(list, db) })
	return list
}

// EachDatabase visits the results of Databases with their positions in args.
func (c *Command) EachDatabase(args [][]byte, visit func(position, db int)) {
	named := func(i int) {
		if n, err := parseInt32(args[i]); err == "" && n >= 0 {
			visit(i, n)
		}
	}

	switch c.Name {
	case "SELECT", "SWAPDB":
		for i := 1; i < len(args); i++ {
			named(i)
		}
	case "MOVE":
		named(2)
	case "COPY":
		for i := 3; i+1 < len(args); i++ {
			if equalFold(args[i], "DB") {
				i++
				named(i)
			}
		}
	}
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
