package database

import (
	"context"
	"database/sql"
)

// Transact runs fn as a change does.
func (d *DB) Transact(ctx context.Context, fn func(*sql.Tx) error) error { return d.inTx(ctx, fn) }

// Place returns the owner of each bucket.
var Place = place
