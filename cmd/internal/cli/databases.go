package cli

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/cachedserver/cached/cmd/internal/backup"
	"github.com/cachedserver/cached/cmd/internal/load"
)

// databaseFlags are the flags with which a tool chooses databases.
type databaseFlags struct {
	flags *pflag.FlagSet
	items []string // of --db
	app   string
}

const renumberUsage = "; SOURCE:TARGET changes a number, as in 0:2,1:3"

func (d *databaseFlags) addFlags(f *pflag.FlagSet, verb string, renumbers bool) {
	usage := verb + " only these `databases`"
	if renumbers {
		usage += renumberUsage
	}
	d.flags = f
	f.StringSliceVar(&d.items, "db", nil, usage)
}

func (d *databaseFlags) addAppFlag(verb string) {
	d.flags.StringVar(&d.app, "app", "", verb+" only the databases of the application with this `name`")
}

// resolve combines --db with the databases in the URLs of the source and the target. It returns nil if none is chosen.
func (d *databaseFlags) resolve(from, to endpoint) (load.Databases, error) {
	items := d.items
	switch {
	case len(items) == 0 && d.flags.Changed("db"): // as with an unset shell variable
		return nil, usageError("--db needs at least one database number")
	case len(items) == 0 && from.hasDatabase:
		items = []string{fmt.Sprint(from.database)}
	case len(items) == 0 && to.hasDatabase:
		items = []string{fmt.Sprint(to.database)}
	case len(items) == 0:
		return nil, nil
	}

	chosen := load.Databases{}
	for _, item := range items {
		first, second, renumbered := strings.Cut(item, ":")
		if !renumbered && to.hasDatabase {
			second = fmt.Sprint(to.database)
		} else if !renumbered {
			second = first
		}
		source, err := strconv.ParseUint(first, 10, 31)
		target, err2 := strconv.ParseUint(second, 10, 31)
		_, taken := chosen.Source(int(target))
		switch {
		case cmp.Or(err, err2) != nil:
			return nil, usageError(fmt.Sprintf("invalid --db %q: expected a database number or SOURCE:TARGET", item))
		case from.hasDatabase && source != from.database, to.hasDatabase && (target != to.database || taken):
			return nil, usageError("--db disagrees with the database in the URL: remove one of them")
		case taken || chosen.Has(int(source)):
			return nil, usageError("--db names a source or a target twice; databases cannot be merged")
		}
		chosen[int(source)] = int(target)
	}
	return chosen, nil
}

// choice is like resolve, but also applies --app.
func (d *databaseFlags) choice(from, to endpoint) (c backup.Choice, err error) {
	c.App = d.app
	c.Databases, err = d.resolve(from, to)
	switch {
	case d.app == "" && d.flags.Changed("app"):
		return c, usageError("--app needs the name of an application")
	case d.app != "" && c.Databases != nil:
		return c, usageError("--app chooses the databases: remove --db and the database in the URL")
	}
	return c, err
}
