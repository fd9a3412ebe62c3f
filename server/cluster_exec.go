package server

import (
	"errors"

	"github.com/cachedserver/cached/protocol"
)

// abortsExec reports whether err refuses a whole transaction because of memory or a busy script.
func abortsExec(err error) bool {
	if err == nil {
		return false
	}
	var reply protocol.Error
	return errors.As(err, &reply) && (reply == protocol.ErrBusy || reply.Code() == protocol.ErrOOM.Code())
}

// wrapInExecAbort rewrites an OOM or BUSY reply that begins at mark as EXECABORT, as Redis refuses an EXEC.
func wrapInExecAbort(out *protocol.Writer, mark int) {
	reply, _ := out.Since(mark)
	if len(reply) == 0 || reply[0] != '-' {
		return
	}
	if why := protocol.Error(reply[1 : len(reply)-2]); abortsExec(why) {
		out.Truncate(mark)
		out.Error(errExecRefused(why))
	}
}
