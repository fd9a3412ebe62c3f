package mirror

import (
	"errors"
	"io"
	"os"
	"strings"
	"syscall"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/host"
)

// refusal is an error that the other cluster has answered.
type refusal string

func (r refusal) Error() string { return "the target replied: " + string(r) }

// lasting tells whether the other cluster will never take what it has refused so.
func (r refusal) lasting() bool {
	return r == refusal(command.ErrBadFormat) || r == refusal(command.ErrPayload) || r == refusal(command.ErrMirrorMemory) ||
		r == refusal(protocol.ErrTooLong) || host.IsLongWrite(string(r))
}

// partial reports whether the target may accept other keys or databases. Any other error is about the target's node or
// the connection, and ends the link.
func (r refusal) partial() bool {
	switch protocol.Error(r).Code() {
	case "OOM", "NOPERM", "MISCONF", "WRONGTYPE":
		return true
	case "ERR":
		return !strings.HasPrefix(string(r), "ERR unknown ") && r != refusal(command.ErrMirrorAlone)
	}
	return false
}

// describeFailure explains why a link ended. It omits the local port, which changes with each retry.
func describeFailure(err error) string {
	var reply refusal
	switch {
	case errors.Is(err, errUnreadable):
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return "the target closed the connection. If this persists, check that the port is a client port. If it uses TLS, set tls-replication yes"
	case errors.Is(err, os.ErrDeadlineExceeded):
		return "timed out waiting for the target"
	case errors.As(err, &reply) && (strings.HasPrefix(string(reply), "WRONGPASS") || strings.HasPrefix(string(reply), "NOAUTH")):
		return strings.TrimSuffix(err.Error(), ".") + ". Run cached connect again, or MIRROR ADD with AUTH <user> <password>"
	}
	return err.Error()
}
