package multikey

import "github.com/cachedserver/cached/protocol"

var errTooLong = protocol.Error("ERR the values are too large for a cross-partition command: give the keys the same {tag} so that they are stored in one partition")
