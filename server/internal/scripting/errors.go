package scripting

import (
	"github.com/cachedserver/cached/protocol"
)

// Error replies, with the same text as in Redis where Redis has one.
const (
	// ErrNotBusy answers a KILL when no script is running.
	ErrNotBusy = protocol.Error("NOTBUSY No scripts in execution right now.")
	// ErrUnkillable answers a KILL when the script has written.
	ErrUnkillable = protocol.Error("UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.")
	// ErrBusyFunction answers a command that a long-running function holds up.
	ErrBusyFunction = protocol.Error("BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.")

	errNoSuchScript    = protocol.Error("NOSCRIPT No matching script.")
	errScriptDebug     = protocol.Error("ERR SCRIPT DEBUG is not supported because pausing a script would block the node; remove redis.breakpoint() and debug with redis.log")
	errScriptDebugMode = protocol.Error("ERR Use SCRIPT DEBUG YES/SYNC/NO")
	errFlushMode       = protocol.Error("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
	errFuncFlushMode   = protocol.Error("ERR FUNCTION FLUSH only supports SYNC|ASYNC option")
	errNoLibraryName   = protocol.Error("ERR library name argument was not given")
	errRestorePolicy   = protocol.Error("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
	errNamespaceCode   = protocol.Error("ERR the function libraries of an application cannot exceed 1 MiB; first remove one with FUNCTION DELETE")
	errNotFunction     = protocol.Error("ERR given type is not a function")
)

func errFunctionOption(word []byte) error {
	return protocol.Errorf("ERR Unknown option given: %s", word)
}

func errFunctionArgument(word []byte) error {
	return protocol.Errorf("ERR Unknown argument %s", word)
}
