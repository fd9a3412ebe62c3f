package transfer

import "github.com/cachedserver/cached/protocol"

const (
	// errLost is the reply for a capture or stage that is gone or does not match its key.
	errLost = protocol.Error("TRYAGAIN the value was replaced, lost or changed too much while it was transferred to another partition; nothing was changed. Retry the command")

	errUncommitted = protocol.Error("ERR the value is too large to move to another partition in the transaction that created it; nothing was changed. Split the transaction, or give the keys the same {tag}")

	errRepeated = protocol.Error("ERR a transaction can transfer a large value between two keys only once, and at most 1024 such values: split the transaction, or give the keys the same {tag}")
)
