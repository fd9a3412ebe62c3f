package shutdown

import (
	"github.com/cachedserver/cached/protocol"
)

const errNoShutdown = protocol.Error("ERR No shutdown in progress.")
