package slots

import "github.com/cachedserver/cached/protocol"

const errNotMaster = protocol.Error("ERR The specified node is not a master")
