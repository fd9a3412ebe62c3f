package database

import (
	"database/sql"
	"slices"
	"time"
)

// collect scans the result of a query. fields returns the destinations for the columns of one row.
func collect[T any](rows *sql.Rows, err error, fields func(*T) []any) ([]T, error) {
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var list []T
	for rows.Next() {
		var row T
		if err := rows.Scan(fields(&row)...); err != nil {
			return nil, err
		}
		list = append(list, row)
	}
	return list, rows.Err()
}

func oneNumber(n *int64) []any     { return []any{n} }
func twoNumbers(n *[2]int64) []any { return []any{&n[0], &n[1]} }

// timestamp scans a column of Unix milliseconds.
type timestamp time.Time

func (t *timestamp) Scan(column any) error {
	var ms sql.NullInt64
	err := ms.Scan(column)
	*t = timestamp(millis(ms.Int64))
	return err
}

// page sorts the rows of all shards, and returns count rows after the first skip.
func page[T any](rows []T, skip, count int, compare func(a, b T) int) []T {
	slices.SortFunc(rows, compare)
	return rows[min(skip, len(rows)):min(skip+count, len(rows))]
}

// totals adds up the counts of all shards.
func totals(rows [][2]int64, err error) (first, second int64, _ error) {
	for _, r := range rows {
		first, second = first+r[0], second+r[1]
	}
	return first, second, err
}
