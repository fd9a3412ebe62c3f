// Package persistence tests data on disk: snapshots, the append-only file, backups, and the exchange of
// these files with Redis.
package persistence
