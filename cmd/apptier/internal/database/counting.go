package database

import (
	"context"
	"database/sql/driver"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/latency"
)

// errPrepared keeps statements from going round the counters.
var errPrepared = errors.New("internal error: prepared SQL statements are not supported; use Query or Exec")

// Figures are what the database saw since it was opened. They are taken below
// database/sql, by the driver, so that nothing that reaches a database is left out.
type Figures struct {
	Reads, Writes int64
	Upkeep        int64 // what no page asked for: looks into the outbox, and at replicas
	Errors        int64
	Running       int64 // reads at this moment
	MostRunning   int64 // reads at once, at most, since ResetMost
	Latency       latency.Figures
}

// counters are shared by the connections of one DB.
type counters struct {
	mu   sync.Mutex // guards f
	f    Figures
	took latency.Ring // of reads
}

// kind is what a statement is counted as.
type kind int

const (
	read kind = iota
	write
	upkeep
)

func (c *counters) begin(k kind) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch k {
	case write:
		c.f.Writes++
	case upkeep:
		c.f.Upkeep++
	default:
		c.f.Reads++
		c.f.Running++
		c.f.MostRunning = max(c.f.MostRunning, c.f.Running)
	}
}

func (c *counters) end(k kind, took time.Duration, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.f.Errors++
	}
	if k == read {
		c.f.Running--
		c.took.Add(took)
	}
}

func (c *counters) figures() Figures {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.f.Latency = c.took.Figures()
	return c.f
}

// connector opens connections that count. Each statement takes delay longer: the way to
// a database that is not in the same process.
type connector struct {
	open  opener
	delay time.Duration
	count *counters
}

// opener makes a connection of a driver.
type opener func(context.Context) (driverConn, error)

// driverConn is what the drivers' connections can do, as far as it is used.
type driverConn interface {
	driver.Conn
	driver.ExecerContext
	driver.QueryerContext
	driver.ConnBeginTx
	driver.SessionResetter
}

func (c *connector) Driver() driver.Driver { return nil } // nobody asks

func (c *connector) Connect(ctx context.Context) (driver.Conn, error) {
	inner, err := c.open(ctx)
	if err != nil {
		return nil, err
	}
	return &conn{inner, c}, nil
}

type conn struct {
	driverConn
	of *connector
}

// IsValid reports that the connection may be used again.
func (c *conn) IsValid() bool {
	v, ok := c.driverConn.(driver.Validator)
	return !ok || v.IsValid()
}

func (c *conn) Prepare(string) (driver.Stmt, error) { return nil, errPrepared }

func (c *conn) QueryContext(ctx context.Context, q string, args []driver.NamedValue) (rows driver.Rows, err error) {
	k := kindOf(ctx, q)
	err = c.counted(ctx, k, func() error {
		rows, err = c.driverConn.QueryContext(ctx, q, args)
		return err
	})
	if k != write && gone(err) {
		err = driver.ErrBadConn // database/sql asks again on another connection
	}
	return rows, err
}

func (c *conn) ExecContext(ctx context.Context, q string, args []driver.NamedValue) (res driver.Result, err error) {
	err = c.counted(ctx, write, func() error {
		res, err = c.driverConn.ExecContext(ctx, q, args)
		return err
	})
	return res, err
}

// upkeepKey marks the context of what is not done for a page.
type upkeepKey struct{}

func forUpkeep(ctx context.Context) context.Context { return context.WithValue(ctx, upkeepKey{}, true) }

func kindOf(ctx context.Context, q string) kind {
	switch {
	case strings.HasPrefix(q, "INSERT"): // ... RETURNING
		return write
	case ctx.Value(upkeepKey{}) != nil:
		return upkeep
	}
	return read
}

func (c *conn) counted(ctx context.Context, k kind, run func() error) error {
	began := time.Now()
	c.of.count.begin(k)
	err := sleep(ctx, c.of.delay)
	if err == nil {
		err = run()
	}
	c.of.count.end(k, time.Since(began), err)
	return err
}

func sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
