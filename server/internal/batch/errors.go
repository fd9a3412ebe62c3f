package batch

import (
	"errors"
	"strings"

	"github.com/cachedserver/cached/protocol"
)

// Texts about scripts and transactions, in Redis's words where it has them.
const (
	errNoScript      = protocol.Error("NOSCRIPT No matching script. Please use EVAL.")
	errKeysMany      = protocol.Error("ERR Number of keys can't be greater than number of args")
	errKeysNegative  = protocol.Error("ERR Number of keys can't be negative")
	errScriptOOM     = protocol.Error("OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'")
	errUndeclared    = protocol.Error("ERR Script attempted to access a key that it did not declare in KEYS.")
	errExecForeign   = protocol.Error("ERR In a cluster, this command cannot run in a transaction. Run it outside MULTI")
	errScriptForeign = protocol.Error("ERR Script attempted to access a key outside of the slot of its declared keys.")
	errScriptSlots   = protocol.Error("ERR Script attempted to access keys that do not hash to the same slot")
	errBadKeys       = protocol.Error("ERR Bad number of keys provided")
	errNoFunction    = protocol.Error("ERR Function not found")
)

var errRemoteCall = errors.New("the node that holds the keys cannot parse the request; check that all nodes run the same release")

// ExecRefused returns the reply of an EXEC that is refused as a whole.
func ExecRefused(why error) error {
	return protocol.Errorf("EXECABORT Transaction discarded because of: %s", strings.TrimPrefix(why.Error(), "ERR "))
}
