package migrate

import "github.com/cachedserver/cached/protocol"

const (
	errKeyWithKeys = protocol.Error("ERR When using MIGRATE KEYS option, the key argument must be set to the empty string")
	errConnect     = protocol.Error("IOERR error or timeout connecting to the client")
	errWrite       = protocol.Error("IOERR error or timeout writing to target instance")
	errRead        = protocol.Error("IOERR error or timeout reading from target instance")
	errBusy        = protocol.Error("IOERR MIGRATE did not finish, because other clients kept changing the key. The key now exists on both servers: retry MIGRATE with REPLACE")
	errInCluster   = protocol.Error("ERR MIGRATE is not supported in a cluster: partitions move automatically when nodes join and leave")
)

// rejectedError reports an error reply from the target. Unlike an I/O error, it does not stop the transfer.
type rejectedError struct{ error }

func errRejected(reply []byte) error {
	return rejectedError{protocol.Errorf("ERR Target instance replied with error: %s", reply)}
}
