package database

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"modernc.org/sqlite"
)

// openSQLite opens a file, which several processes may do.
func openSQLite(file string, fsync bool) opener {
	synchronous := "synchronous(NORMAL)"
	if fsync {
		synchronous = "synchronous(FULL)"
	}
	pragmas := url.Values{
		"_pragma": {"busy_timeout(10000)", "journal_mode(WAL)", synchronous, "foreign_keys(1)"},
		"_txlock": {"immediate"},
	}
	return func(context.Context) (driverConn, error) {
		c, err := (&sqlite.Driver{}).Open("file:" + file + "?" + pragmas.Encode())
		if err != nil {
			return nil, err
		}
		return c.(driverConn), nil
	}
}

// shardFile returns the file of shard n, such as darkroom-shard-1.db for darkroom.db.
func shardFile(main string, n int) string {
	if n == 0 {
		return main
	}
	return fmt.Sprintf("%s-shard-%d.db", strings.TrimSuffix(main, ".db"), n)
}

// addRegion gives the outbox the column that it did not always have.
func (d *DB) addRegion(ctx context.Context) error {
	var there int
	err := d.primary.QueryRowContext(forUpkeep(ctx), `SELECT count(*) FROM pragma_table_info('outbox') WHERE name = 'region'`).Scan(&there)
	if err == nil && there == 0 {
		_, err = d.primary.ExecContext(ctx, `ALTER TABLE outbox ADD COLUMN region INTEGER NOT NULL DEFAULT 1`)
	}
	return err
}
