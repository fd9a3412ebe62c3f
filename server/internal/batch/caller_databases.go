package batch

import (
	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/server/acl"
)

// An application knows its databases as 0 and 1, and may also use their stored numbers. The selected database of a
// Caller is always a stored number.

// ShownDatabases returns the numbering of databases in the client's replies and messages. Any goroutine may call it.
func (c *Caller) ShownDatabases() namespace.Databases {
	who := c.Identity()
	if who.storedNumbers {
		return namespace.Databases{}
	}
	return who.User.Rules().Databases()
}

// NoteDatabase is called with a number that the client has selected or subscribed to. A client that uses a stored
// number expects such numbers in INFO and in keyspace notifications too.
func (c *Caller) NoteDatabase(db int) {
	if c.ShownDatabases().Shown(db) != db {
		c.Rename(func(who *Identity) { who.storedNumbers = true })
	}
}

// SetUser changes the user. The selected database keeps the number by which the client knows it.
func (c *Caller) SetUser(u *acl.User) {
	shown := c.ShownDatabases().Shown(c.DB())
	c.Rename(func(who *Identity) { who.User, who.storedNumbers = u, false })

	c.NoteDatabase(shown)
	c.SetDB(u.Rules().Databases().Stored(shown))
}
