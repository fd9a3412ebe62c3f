package server

import (
	"bytes"
	"math"
	"net"
	"slices"
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/argv"
)

// clientFilter tells which connections CLIENT LIST and CLIENT KILL mean: those that pass all tests.
type clientFilter struct {
	tests  []clientTest
	skipMe bool
}

type clientTest struct {
	*clientAttribute
	fits    func(connected) bool
	negated bool
}

// connected is a connection as filters see it.
type connected struct {
	remote, local, class string
	*session             // nil: the link to a master
}

// fits tells whether a connection passes. The link to a master does not if anything is asked for that it
// does not have, negated or not.
func (f *clientFilter) fits(c connected) bool {
	return !slices.ContainsFunc(f.tests, func(t clientTest) bool {
		return c.session == nil && !t.ofMaster || t.fits(c) == t.negated
	})
}

// clientAttribute is what connections can be told by: an option of CLIENT LIST and CLIENT KILL.
type clientAttribute struct {
	option   string
	negates  bool // there is NOT-, too
	ofMaster bool // the link to a master has it
	read     func(f *filterReader, value []byte) (fits func(connected) bool, err error)
}

var clientAttributes = []clientAttribute{
	{"ADDR", true, true, text(func(c connected) string { return c.remote })},
	{"LADDR", true, true, text(func(c connected) string { return c.local })},
	{"IP", true, true, text(func(c connected) string {
		host, _, _ := net.SplitHostPort(c.remote)
		return host
	})},
	{"TYPE", true, true, readClass},
	{"USER", true, false, readUser},
	{"NAME", true, false, text(func(c connected) string { return c.identity.Load().name })},
	{"LIB-NAME", true, false, text(func(c connected) string { return c.identity.Load().libName })},
	{"LIB-VER", true, false, text(func(c connected) string { return c.identity.Load().libVer })},
	{"FLAGS", true, false, readFlags},
	{"CAPA", true, false, readCapabilities},
	{"DB", true, false, readDatabase},
	{"MAXAGE", false, false, secondsSince("maxage", func(c connected) int64 { return c.created })},
	{"IDLE", false, false, secondsSince("idle", func(c connected) int64 { return c.conn.LastActive() })},
}

// filterReader reads the options of CLIENT LIST or CLIENT KILL.
type filterReader struct {
	clientFilter
	srv     *Server
	now     int64                    // ms
	listing bool                     // CLIENT LIST, which has its own answer to a faulty ID
	remote  bool                     // another node sent the options, so local client IDs match nothing
	ids     map[bool]map[uint64]bool // of ID and, under true, of NOT-ID
}

func (r *filterReader) read(args [][]byte) error {
	r.ids = make(map[bool]map[uint64]bool)
	for len(args) > 1 {
		option, negated := bytes.CutPrefix(bytes.ToUpper(args[0]), []byte("NOT-"))
		if string(option) == "ID" {
			n, err := r.readIDs(args[1:], negated)
			if err != nil {
				return err
			}
			args = args[1+n:]
			continue
		}
		if err := r.readOption(string(option), negated, args[1]); err != nil {
			return err
		}
		args = args[2:]
	}
	if len(args) > 0 {
		return protocol.ErrSyntax
	}
	return nil
}

func (r *filterReader) readOption(option string, negated bool, value []byte) error {
	if option == "SKIPME" && !negated {
		r.skipMe = argv.Is(value, "YES")
		if !r.skipMe && !argv.Is(value, "NO") {
			return protocol.ErrSyntax
		}
		return nil
	}
	i := slices.IndexFunc(clientAttributes, func(a clientAttribute) bool { return a.option == option && (a.negates || !negated) })
	if i < 0 {
		return protocol.ErrSyntax
	}
	a := &clientAttributes[i]
	fits, err := a.read(r, value)
	r.add(clientTest{a, fits, negated})
	return err
}

// add takes the place of an earlier test of the same option: the last one counts.
func (r *filterReader) add(t clientTest) {
	r.tests = slices.DeleteFunc(r.tests, func(o clientTest) bool { return o.option == t.option && o.negated == t.negated })
	r.tests = append(r.tests, t)
}

// readIDs reads the numbers at the front of args and returns how many they are. Those of several options add up.
func (r *filterReader) readIDs(args [][]byte, negated bool) (n int, err error) {
	ids := r.ids[negated]
	if ids == nil {
		ids = make(map[uint64]bool)
		r.ids[negated] = ids
		r.add(clientTest{&clientAttribute{option: "ID"}, func(c connected) bool { return ids[c.conn.ID()] }, negated})
	}
	for ; n < len(args); n++ {
		id, ok := protocol.ParseInt(args[n])
		if !ok {
			break
		}
		if !r.listing && (id < 1 || id == math.MaxInt64) {
			return 0, errKillID
		}
		if !r.remote || id >= clientIDsPerNode {
			ids[r.srv.localClientID(uint64(id))] = true
		}
	}
	switch {
	case n > 0:
		return n, nil
	case r.listing:
		return 0, errClientID
	}
	return 0, errKillID
}

// text is for an attribute that must be equal. A connection without it is not found by an empty value, so that
// a script whose variable is empty does not kill all others.
func text(of func(connected) string) func(*filterReader, []byte) (func(connected) bool, error) {
	return func(_ *filterReader, value []byte) (func(connected) bool, error) {
		want := string(value)
		return func(c connected) bool { return want != "" && of(c) == want }, nil
	}
}

// secondsSince is for a time in the past that must be as long ago at least.
func secondsSince(name string, since func(connected) int64) func(*filterReader, []byte) (func(connected) bool, error) {
	return func(r *filterReader, value []byte) (func(connected) bool, error) {
		least, ok := protocol.ParseInt(value)
		switch {
		case !ok:
			return nil, errNoInteger(name)
		case least < 1:
			return nil, errNotPositive(name)
		}
		return func(c connected) bool { return (r.now-since(c))/1000 >= least }, nil
	}
}

func readClass(_ *filterReader, value []byte) (func(connected) bool, error) {
	class, ok := classOf(value)
	if !ok {
		return nil, errClientType(value)
	}
	return func(c connected) bool { return c.class == class }, nil
}

func readUser(r *filterReader, value []byte) (func(connected) bool, error) {
	user := r.srv.users.Lookup(string(value))
	if user == nil {
		return nil, errNoUser(value)
	}
	return func(c connected) bool { return c.user() == user }, nil
}

// clientLetters are the letters that Redis and Valkey have for a client's state.
const clientLetters = "bcdeirtuxABEIMNOPRSTU"

func readFlags(_ *filterReader, value []byte) (func(connected) bool, error) {
	if strings.Trim(string(value), clientLetters) != "" {
		return nil, errUnknownLetters("flags", value)
	}
	return func(c connected) bool { return containsAll(c.flags(), value) }, nil
}

// readCapabilities knows the letter of CLIENT CAPA redirect, which no connection has here.
func readCapabilities(_ *filterReader, value []byte) (func(connected) bool, error) {
	if strings.Trim(string(value), "r") != "" {
		return nil, errUnknownLetters("capa", value)
	}
	return func(connected) bool { return len(value) == 0 }, nil
}

func containsAll(letters string, want []byte) bool {
	return !slices.ContainsFunc(want, func(b byte) bool { return strings.IndexByte(letters, b) < 0 })
}

func readDatabase(r *filterReader, value []byte) (func(connected) bool, error) {
	db, ok := protocol.ParseInt(value)
	databases := r.srv.config.Int("databases")
	switch {
	case !ok:
		return nil, errNoInteger("DB")
	case db < 0 || db >= databases:
		return nil, errDatabaseRange(databases)
	}
	return func(c connected) bool { return int64(c.db.Load()) == db }, nil
}
