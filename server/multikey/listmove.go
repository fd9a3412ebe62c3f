package multikey

import (
	"bytes"

	"github.com/cachedserver/cached/server/store"
)

// moveBetweenLists runs RPOPLPUSH or LMOVE without stand-ins. It returns false, and changes nothing,
// unless the arguments are valid and the destination is a list or absent.
func (c *call) moveBetweenLists() bool {
	var from, to string
	switch c.Cmd.Name {
	case "RPOPLPUSH":
		from, to = "R", "L"
	case "LMOVE":
		from, to = listEnd(c.Args[3]), listEnd(c.Args[4])
	}
	if from == "" || to == "" {
		return false
	}
	db := c.db.Index()
	kinds, err := c.kinds(db, c.Args[2:3])
	if err != nil {
		c.reply(err)
		return true
	}
	if kinds[0] != store.List.String() && kinds[0] != store.None.String() {
		return false
	}
	reply := c.step(db, []byte(from+"POP"), c.Args[1])
	if !failed(reply) && !empty(reply) {
		c.Changes += 2
		if pushed := c.step(db, []byte(to+"PUSH"), c.Args[2], bulkOf(reply)); failed(pushed) {
			reply = pushed
		}
	}
	c.reply(reply)
	return true
}

// listEnd returns the prefix of the commands for the LEFT or RIGHT end of a list, or "" for another word.
func listEnd(word []byte) string {
	switch {
	case bytes.EqualFold(word, []byte("LEFT")):
		return "L"
	case bytes.EqualFold(word, []byte("RIGHT")):
		return "R"
	}
	return ""
}
