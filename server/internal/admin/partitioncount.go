package admin

import (
	"bytes"

	"github.com/cachedserver/cached/protocol"
)

// ExpectedLayout is the layout for which a client has planned to read partitions. It is zero if the client stated none.
type ExpectedLayout struct {
	count    int64
	rules    int64 // the version of the colocation rules
	hasRules bool
}

// ParseExpectedLayout parses the last arguments of a command: [count [RULES version]].
func ParseExpectedLayout(args [][]byte) (e ExpectedLayout, err error) {
	if len(args) == 0 {
		return e, nil
	}
	if len(args) == 3 && bytes.EqualFold(args[1], []byte("RULES")) {
		e.rules, e.hasRules = protocol.ParseInt(args[2])
	}
	var ok bool
	if e.count, ok = protocol.ParseInt(args[0]); !ok || e.count < 1 || e.rules < 0 || len(args) > 1 && !e.hasRules {
		return e, protocol.ErrSyntax
	}
	return e, nil
}

// Check returns an error if a request for partition p may have been planned for another layout. auto reports whether
// the cluster began with one partition. A client that counted then would mistake partition 0 for the whole keyspace,
// and its request can arrive at any later time.
func (e ExpectedLayout) Check(p, count int, auto bool, rules uint64) error {
	switch {
	case e.count != 0 && e.count != int64(count):
		return errCountChanged(count, e.count)
	case e.count == 0 && auto && p == 0 && count > 1:
		return errCountRequired
	case count == 1 || uint64(e.rules) == rules:
		return nil
	case e.hasRules:
		return errRulesChanged
	}
	return errRulesRequired
}
