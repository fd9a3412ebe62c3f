package sentinel

import (
	"errors"

	"github.com/cachedserver/cached/protocol"
)

var errUnavailable = errors.New("this node is not ready to answer Sentinel clients")

const (
	errNoSuchMaster  = protocol.Error("ERR No such master with that name")
	errSubscriptions = protocol.Error("ERR too many subscriptions on sentinel-port: use fewer or shorter channel names")
)

func errSubscribed(command string) protocol.Error {
	return protocol.Errorf("ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context", command)
}

func errUnsupported(command string, subcommand []byte, supported string) protocol.Error {
	return protocol.Errorf("ERR unknown subcommand '%.128s'. On sentinel-port, %s supports %s", subcommand, command, supported)
}
