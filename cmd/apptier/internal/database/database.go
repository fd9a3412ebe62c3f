// Package database is Darkroom's truth: users, photos, orders and the outbox, in a file
// of SQLite or in a PostgreSQL with a replica. Photos and orders can be sharded
// over several databases (shards.go). Figures counts statements at the driver, below all that
// could go round it.
//
// Every change of a row that pages are made from writes the names of what is now out of
// date to the outbox in the same transaction: DB.change does both. The package knows
// nothing of a cache, nor of HTTP.
//
// A statement is written once, for both databases:
//   - Reads go through DB.query and DB.row, writes through DB.change, or through DB.exec if
//     no cached page shows them. Photos and orders use gather and DB.changePhoto instead.
//   - Parameters are ?, and no ? stands in a literal. The id of a new row comes by INSERT ...
//     RETURNING id, what may be there already is inserted with ON CONFLICT DO NOTHING, a
//     list in one column is made by string_agg, and letters are compared by the function lower and
//     LIKE with a pattern in lower case.
//   - Columns are BIGINT, TEXT and BLOB; times are milliseconds. A table whose ids the
//     database gives has id INTEGER PRIMARY KEY, as SQLite wants it; postgresWords says what
//     PostgreSQL calls otherwise.
//   - A transaction runs again when its server went away, even if that was after the commit.
//     So it must do the same when it runs twice; Buy knows its request again.
package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Errors that callers may test for.
var (
	// ErrNone: there is no such row.
	ErrNone = errors.New("the requested record is not in the database")
	// ErrSoldOut: the photo has no licence left.
	ErrSoldOut = errors.New("all licences for the photo are sold")
)

// DB is the database, opened by one process; others may have it open as well.
type DB struct {
	primary *sql.DB
	replica *replica // nil: there is none
	count   *counters
	crash   *atomic.Bool // see CrashAfterCommit; the shards share it
	region  int

	postgres bool
	name     string // of the SQLite file or the PostgreSQL database
	shard    int    // 0 for the main database

	// These are used only in the main database.
	shards []*DB // by number, including the main database and shards that do not exist yet
	mu     sync.Mutex
	owners placement // guarded by mu
}

// Options says how a database is opened.
type Options struct {
	// File is SQLite's, or the URL of a PostgreSQL, postgres://user@host:port/name. If
	// it names several hosts, host:port,host:port, changes go to the one that is the primary
	// at the time, and reads to a replica, or to what target_session_attrs says: with "any"
	// to the first that answers.
	File string
	// Region is the one whose cache this process uses; default 1. Each region that was ever
	// named has an outbox of its own.
	Region int
	// Delay is added to each statement: an embedded database answers faster than
	// any cache on a network, the ones that need a cache do not.
	Delay time.Duration
	// Connections is how many statements run at once: by default 64 on SQLite, and on each
	// server of PostgreSQL 10, which accepts 100 of all processes together. Others wait.
	Connections int

	fsync bool // SQLite syncs every commit
}

// Open opens the database, and makes the tables if they are not there.
func Open(ctx context.Context, o Options) (*DB, error) {
	if o.Connections == 0 {
		o.Connections = 64
		if isPostgres(o.File) {
			o.Connections = 10
		}
	}
	count, crash := &counters{}, new(atomic.Bool)
	var all []*DB
	for n := range MaxShards + 1 { // a pool connects only when it is used
		d := &DB{count: count, crash: crash, region: max(o.Region, 1), postgres: isPostgres(o.File), shard: n}
		if !d.postgres {
			d.name = shardFile(o.File, n)
			d.primary = d.pool(o, openSQLite(d.name, o.fsync))
		} else if err := d.openPostgres(o); err != nil {
			return nil, err
		}
		if all = append(all, d); d.replica != nil {
			d.replica.at = all[0].replica.at // the databases of a server share its WAL
		}
	}
	d := all[0]
	d.shards = all
	if err := d.prepare(context.WithValue(ctx, primaryKey{}, true)); err != nil {
		d.Close()
		return nil, fmt.Errorf("cannot open the database: %w", err)
	}
	return d, nil
}

// createTables does nothing if the schema is current, because its table locks could deadlock with a purchase or a move.
func (d *DB) createTables(ctx context.Context) error {
	var n int
	const probe = `SELECT count(*) FROM buckets WHERE NOT EXISTS (SELECT 1 FROM revoked_tokens WHERE false)` // names the newest table
	if d.row(forUpkeep(ctx), probe).Scan(&n) == nil && n == buckets {
		return nil
	}
	tables := mainSchema
	if d.postgres {
		tables = postgresSchema(tables)
	}
	if _, err := d.primary.ExecContext(ctx, tables); err != nil {
		return err
	}
	d.replicated(ctx)
	return nil
}

// prepare makes what is not there yet.
func (d *DB) prepare(ctx context.Context) error {
	if err := d.createTables(ctx); err != nil {
		return err
	}
	if !d.postgres { // a file of an earlier release
		if err := d.addRegion(ctx); err != nil {
			return err
		}
	}
	if err := d.forgetOld(ctx); err != nil {
		return err
	}
	if err := d.learn(ctx, d); err != nil {
		return err
	}
	var known int
	if err := d.primary.QueryRowContext(forUpkeep(ctx), `SELECT count(*) FROM regions WHERE id = ?`, d.region).Scan(&known); err != nil || known > 0 {
		return err
	}
	count, err := d.ShardCount(ctx)
	for n := count; err == nil && n >= 0; n-- { // the main database is last, because its row ends the retries
		err = d.shards[n].registerRegion(ctx, d.region)
	}
	return err
}

// registerRegion makes later changes in this database write to the region's outbox.
func (d *DB) registerRegion(ctx context.Context, region int) error {
	return d.inTx(ctx, func(tx *sql.Tx) error {
		if d.postgres { // a change that does not know of the region must be over before it reads
			if _, err := tx.ExecContext(ctx, `LOCK TABLE outbox IN SHARE ROW EXCLUSIVE MODE`); err != nil {
				return err
			}
		}
		_, err := tx.ExecContext(ctx, `INSERT INTO regions (id) VALUES (?) ON CONFLICT DO NOTHING`, region)
		return err
	})
}

// pool makes connections that count.
func (d *DB) pool(o Options, open opener) *sql.DB {
	p := sql.OpenDB(&connector{open, o.Delay, d.count})
	p.SetMaxOpenConns(o.Connections)
	p.SetMaxIdleConns(o.Connections)
	return p
}

// Close closes all connections.
func (d *DB) Close() error {
	err := d.primary.Close()
	for _, shard := range d.shards[min(1, len(d.shards)):] {
		err = errors.Join(err, shard.Close())
	}
	if d.replica != nil {
		err = errors.Join(err, d.replica.sql.Close())
		for _, h := range d.replica.hosts {
			err = errors.Join(err, h.sql.Close())
		}
	}
	return err
}

// Figures returns what the database saw.
func (d *DB) Figures() Figures { return d.count.figures() }

// ResetMost begins Figures.MostRunning anew.
func (d *DB) ResetMost() {
	d.count.mu.Lock()
	defer d.count.mu.Unlock()
	d.count.f.MostRunning = d.count.f.Running
}

// Ping asks for nothing, to see that reads are answered.
func (d *DB) Ping(ctx context.Context) error {
	var one int
	return d.row(forUpkeep(ctx), "SELECT 1").Scan(&one)
}

// query reads rows: from the replica, unless the session wrote what that has not yet.
func (d *DB) query(ctx context.Context, q string, args ...any) (*sql.Rows, error) {
	return d.reader(ctx).QueryContext(ctx, q, args...)
}

// row is query for one row.
func (d *DB) row(ctx context.Context, q string, args ...any) *sql.Row {
	return d.reader(ctx).QueryRowContext(ctx, q, args...)
}

func (d *DB) reader(ctx context.Context) *sql.DB {
	if d.replica == nil || ctx.Value(primaryKey{}) != nil || !d.replica.has(ctx, wroteUntil(ctx)) {
		return d.primary
	}
	return d.replica.sql
}

const schema = `
CREATE TABLE IF NOT EXISTS users (
	id INTEGER PRIMARY KEY, handle TEXT NOT NULL UNIQUE, name TEXT NOT NULL, city TEXT NOT NULL,
	bio TEXT NOT NULL, hue INTEGER NOT NULL, joined INTEGER NOT NULL, password TEXT NOT NULL,
	generation INTEGER NOT NULL DEFAULT 0);
CREATE TABLE IF NOT EXISTS photos (
	id INTEGER PRIMARY KEY, artist INTEGER NOT NULL REFERENCES users(id), title TEXT NOT NULL,
	place TEXT NOT NULL, story TEXT NOT NULL, camera TEXT NOT NULL, scene TEXT NOT NULL, seed INTEGER NOT NULL,
	width INTEGER NOT NULL, height INTEGER NOT NULL, price INTEGER NOT NULL,
	licences INTEGER NOT NULL, sold INTEGER NOT NULL DEFAULT 0, created INTEGER NOT NULL,
	CHECK (sold <= licences));
CREATE INDEX IF NOT EXISTS photos_artist ON photos (artist, created DESC);
CREATE INDEX IF NOT EXISTS photos_created ON photos (created DESC);
CREATE TABLE IF NOT EXISTS tags (
	photo INTEGER NOT NULL REFERENCES photos(id), tag TEXT NOT NULL, PRIMARY KEY (tag, photo)) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS tags_photo ON tags (photo);
CREATE TABLE IF NOT EXISTS orders (
	id INTEGER PRIMARY KEY, request TEXT NOT NULL UNIQUE, photo INTEGER NOT NULL REFERENCES photos(id),
	buyer INTEGER NOT NULL REFERENCES users(id), price INTEGER NOT NULL, created INTEGER NOT NULL);
CREATE INDEX IF NOT EXISTS orders_buyer ON orders (buyer, created DESC);
CREATE INDEX IF NOT EXISTS orders_photo ON orders (photo, request);
CREATE TABLE IF NOT EXISTS outbox (
	id INTEGER PRIMARY KEY, cache TEXT NOT NULL, key TEXT NOT NULL, tags TEXT NOT NULL, created INTEGER NOT NULL,
	region INTEGER NOT NULL DEFAULT 1);
CREATE TABLE IF NOT EXISTS regions (id BIGINT PRIMARY KEY);
CREATE TABLE IF NOT EXISTS buckets (id BIGINT PRIMARY KEY, owner BIGINT NOT NULL);
`

// mainSchema assigns all buckets to the main database. The largest row of shard_counts is the number of shards.
var mainSchema = schema + uploadSchema + fmt.Sprintf(`
CREATE TABLE IF NOT EXISTS revoked_tokens (id TEXT PRIMARY KEY, expires BIGINT NOT NULL);
CREATE TABLE IF NOT EXISTS shard_counts (count BIGINT PRIMARY KEY);
WITH RECURSIVE n(id) AS (SELECT 0 UNION ALL SELECT id + 1 FROM n WHERE id < %d)
	INSERT INTO buckets (id, owner) SELECT id, 0 FROM n WHERE true ON CONFLICT DO NOTHING;`, buckets-1)

// inTx runs fn in a transaction that writes. If the server goes away, it is run again
// on the next one.
func (d *DB) inTx(ctx context.Context, fn func(*sql.Tx) error) error {
	for began := time.Now(); ; {
		err := d.tryTx(ctx, fn)
		if err == nil || !gone(err) || time.Since(began) > failover || ctx.Err() != nil {
			return err
		}
	}
}

func (d *DB) tryTx(ctx context.Context, fn func(*sql.Tx) error) error {
	tx, err := d.primary.BeginTx(ctx, nil)
	if err != nil {
		return fmt.Errorf("cannot begin a database transaction: %w", err)
	}
	if err := fn(tx); err != nil {
		tx.Rollback() //nolint:errcheck // the first error is told
		return err
	}
	if err := tx.Commit(); err != nil {
		return fmt.Errorf("cannot commit a database transaction: %w", err)
	}
	return nil
}

func millis(ms int64) time.Time { return time.UnixMilli(ms) }

// words splits the list that string_agg made.
func words(list string) []string { return strings.Fields(list) }
