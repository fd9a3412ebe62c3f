package persistence

import (
	"errors"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/persist"
)

// Error replies that DEBUG also uses.
const (
	// ErrSaving reports that another snapshot is in progress.
	ErrSaving = protocol.Error("ERR Background save already in progress")
	// ErrSaveFailed reports that a snapshot could not be written.
	ErrSaveFailed = protocol.Error("ERR the snapshot was not written; see the server log for the cause")
	// ErrLoadFailed reports that a snapshot could not be loaded.
	ErrLoadFailed = protocol.Error("ERR Error trying to load the RDB dump, check server logs")
)

const (
	errNoLog     = protocol.Error("ERR this node is not using an append-only file. On a standalone node, run CONFIG SET appendonly yes first. Cluster nodes do not need this command")
	errLogFails  = protocol.Error("MISCONF Errors writing to the AOF file: see the server log for the cause")
	errRewriting = protocol.Error("ERR Another child process is active (AOF?): can't BGSAVE right now. Use BGSAVE SCHEDULE in order to schedule a BGSAVE whenever possible.")
	errUnsaved   = protocol.Error("MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. Commands that may modify the data set are disabled, because this instance is configured to report errors during writes if RDB snapshotting fails (stop-writes-on-bgsave-error option). Please check the Redis logs for details about the RDB error.")
)

// ErrDisk converts an error of package persist into a reply, and nil into nil. The server log has the details.
func ErrDisk(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, persist.ErrUnsaved):
		return errUnsaved
	case errors.Is(err, persist.ErrFailing):
		return errLogFails
	case errors.Is(err, persist.ErrNotSaved):
		return ErrSaveFailed
	case errors.Is(err, persist.ErrRewriting):
		return errRewriting
	case errors.Is(err, persist.ErrSaving), errors.Is(err, persist.ErrLoading):
		return ErrSaving
	case errors.Is(err, persist.ErrNoAOF):
		return errNoLog
	}
	return ErrLoadFailed
}
