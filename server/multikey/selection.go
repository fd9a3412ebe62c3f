package multikey

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/reserve"
)

// ZRANGESTORE and the geo commands with STORE select members of one sorted set. The read-only form of the
// command finds these members in the source's partition, and only they are copied.

// selectionShare bounds a selection to this fraction of its source. A larger one is cheaper to take from a whole copy.
const selectionShare = 8

// selects reports whether the call stores a selection of a sorted set.
func (c *call) selects() bool { return c.Cmd.Name == "ZRANGESTORE" || c.Cmd.Group == "geo" }

// copySelection puts the members that the call selects from a large source into the runner's keyspace. It returns
// false if the whole source must be copied, because the selection is large or the call is going to fail.
func (c *call) copySelection(db int, source []byte) bool {
	if c.selectionTried {
		return false
	}
	c.selectionTried = true
	size := c.step(db, []byte("ZCARD"), source)
	if failed(size) {
		return false
	}
	most := intOf(size) / selectionShare
	var query, args [][]byte
	if c.Cmd.Name == "ZRANGESTORE" {
		query, args = rangeQuery(c.Args, intOf(size), most), append(c.Args[:3:3], []byte("0"), []byte("-1"))
	} else {
		query, args = c.geoQuery(most+1), c.Args
	}
	if query == nil {
		return false
	}
	found := c.step(db, query...)
	if failed(found) {
		return false
	}
	var members [][]byte
	for _, element := range protocol.Elements(found) {
		if element[0] != '$' { // an option such as WITHDIST, which is invalid with STORE
			return false
		}
		members = append(members, bulkOf(element))
	}
	if int64(len(members)) > most || !c.copyMembers(db, source, members) {
		return false
	}
	c.argsOnSelection = args
	return true
}

// copyMembers copies members of a sorted set with their scores, or nothing if it returns false.
func (c *call) copyMembers(db int, key []byte, members [][]byte) bool {
	add := []string{"ZADD", string(key)}
	for batch := range slices.Chunk(members, probeStep) {
		scores := c.step(db, append([][]byte{[]byte("ZMSCORE"), key}, batch...)...)
		if failed(scores) {
			return false
		}
		for i, element := range protocol.Elements(scores) {
			score, _, _ := protocol.DecodeReply(element)
			add = append(add, string(score.Str), string(batch[i]))
			c.account(reserve.Replicated.Copies() * int64(len(batch[i])+len(element)))
		}
	}
	if len(members) > 0 {
		c.placed = append(c.placed, placed{db, key})
		c.make(add...)
	}
	return true
}

// rangeQuery returns the ZRANGE that finds the members that a ZRANGESTORE stores. It returns more than most
// members only to show that there are more, and is nil if that is already known.
func rangeQuery(args [][]byte, members, most int64) [][]byte {
	query := append([][]byte{[]byte("ZRANGE")}, args[2:]...)
	byRank, offset, count := true, []byte("0"), most+1
	for i := 5; i < len(args); i++ {
		switch strings.ToUpper(string(args[i])) {
		case "BYSCORE", "BYLEX":
			byRank = false
		case "WITHSCORES":
			return nil // only ZRANGE accepts it
		case "LIMIT":
			if i += 2; i >= len(args) {
				return nil
			}
			n, _ := protocol.ParseInt(args[i])
			if offset, count = args[i-1], most+1; n >= 0 {
				count = min(n, count)
			}
		}
	}
	if !byRank {
		return append(query, []byte("LIMIT"), offset, strconv.AppendInt(nil, count, 10))
	}
	rank := func(arg []byte) int64 {
		n, _ := protocol.ParseInt(arg)
		if n < 0 {
			n += members
		}
		return min(max(n, 0), members)
	}
	if rank(args[4])-rank(args[3]) >= most {
		return nil
	}
	return query
}

// geoQuery returns a search for up to limit members inside the shape of a geo command with STORE. If there are
// fewer, the command has the same result on them as on the source, because they include the member at the centre.
func (c *call) geoQuery(limit int64) [][]byte {
	var query [][]byte
	if c.Cmd.Name == "GEOSEARCHSTORE" {
		query = append([][]byte{[]byte("GEOSEARCH")}, c.Args[2:]...)
		query = append(query[:2:2], slices.DeleteFunc(query[2:], func(arg []byte) bool { return bytes.EqualFold(arg, []byte("STOREDIST")) })...)
	} else {
		query = append([][]byte{[]byte(c.Cmd.Name + "_RO")}, c.Args[1:]...)
		destination := c.refs[len(c.refs)-1].Pos
		query = slices.Delete(query, destination-1, destination+1)
	}
	return append(query, []byte("COUNT"), strconv.AppendInt(nil, limit, 10), []byte("ANY"))
}
