package command

import "github.com/cachedserver/cached/protocol"

// follows reports whether the call runs by the rules of an entry version or a later one. A handler
// asks only after it has found a case in which the versions differ, because a true result raises
// EntryVersion.
func (c *Call) follows(version uint8) bool {
	if c.DB.Version() < version {
		return false
	}
	c.followed = max(c.followed, version)
	return true
}

// EntryVersion returns the version with which to record the executed call. It is above
// protocol.EntryVersion only if the call depended on a newer rule, so that replicas of an earlier
// release can read all other writes.
func (c *Call) EntryVersion() uint8 {
	return max(c.followed, min(c.DB.Version(), protocol.EntryVersion))
}
