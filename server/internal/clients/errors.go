package clients

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
)

// ErrInvalidName answers a connection name that ValidName rejects.
const ErrInvalidName = protocol.Error("ERR Client names cannot contain spaces, newlines or special characters.")

const (
	errNoSuchClient  = protocol.Error("ERR No such client")
	errClientID      = protocol.Error("ERR Invalid client ID")
	errKillID        = protocol.Error("ERR client-id should be greater than 0")
	errPauseMode     = protocol.Error("ERR CLIENT PAUSE mode must be WRITE or ALL")
	errUnblockReason = protocol.Error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
	errConsistency   = protocol.Error("ERR CLIENT CONSISTENCY must be LINEARIZABLE, LEASE, LOCAL, or BOUNDED <milliseconds>")
	errBound         = protocol.Error("ERR CLIENT CONSISTENCY BOUNDED requires a number of milliseconds from 1 to 86400000")
)

func errListIncomplete(missing []cluster.NodeID) error {
	return protocol.Errorf("ERR Cannot list the clients of the unreachable nodes %v. On the cluster port, CLIENT LIST covers only one node", missing)
}

func errUnconfirmed(missing []cluster.NodeID) error {
	return protocol.Errorf("ERR The command ran on the other nodes, but the nodes %v did not confirm it. Retry when they are reachable", missing)
}

func errClientType(name []byte) error {
	return protocol.Errorf("ERR Unknown client type '%s'", name)
}

func errNoInteger(name string) error {
	return protocol.Errorf("ERR %s is not an integer or out of range", name)
}

func errNotPositive(name string) error {
	return protocol.Errorf("ERR %s should be greater than 0", name)
}

func errUnknownLetters(option string, letters []byte) error {
	return protocol.Errorf("ERR Unknown %s found in the provided filter: %s", option, letters)
}

func errDatabaseRange(databases int64) error {
	return protocol.Errorf("ERR DB number should be between 0 and %d", databases-1)
}

func errNoUser(name []byte) error {
	return protocol.Errorf("ERR No such user '%s'", name)
}

func errInfoOption(opt []byte) error {
	return protocol.Errorf("ERR Unrecognized option '%s'", opt)
}

func errInfoPlain(attr []byte) error {
	return protocol.Errorf("ERR %s cannot contain spaces, newlines or special characters.", attr)
}
