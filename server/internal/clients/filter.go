package clients

import (
	"bytes"
	"math"
	"net"
	"slices"
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/argv"
)

// filter selects the connections that pass all of its tests.
type filter struct {
	tests  []test
	skipMe bool
}

// predicate reports whether a connection has a certain attribute value.
type predicate func(*Description) bool

type test struct {
	*attribute
	matches predicate
	negated bool
}

// matches reports whether a connection passes. The link to a master fails every test of an attribute
// that it lacks, even a negated test.
func (f *filter) matches(c *Description) bool {
	return !slices.ContainsFunc(f.tests, func(t test) bool {
		return c.master && !t.ofMaster || t.matches(c) == t.negated
	})
}

// attribute is a filter option of CLIENT LIST and CLIENT KILL.
type attribute struct {
	option    string
	negatable bool // the option also has a NOT- form
	ofMaster  bool // the link to a master has this attribute
	parse     func(f *filterParser, value []byte) (predicate, error)
}

var attributes = []attribute{
	{"ADDR", true, true, equals(func(c *Description) string { return c.RemoteAddr })},
	{"LADDR", true, true, equals(func(c *Description) string { return c.LocalAddr })},
	{"IP", true, true, equals(func(c *Description) string {
		host, _, _ := net.SplitHostPort(c.RemoteAddr)
		return host
	})},
	{"TYPE", true, true, parseClass},
	{"USER", true, false, parseUser},
	{"NAME", true, false, equals(func(c *Description) string { return c.Name })},
	{"LIB-NAME", true, false, equals(func(c *Description) string { return c.LibName })},
	{"LIB-VER", true, false, equals(func(c *Description) string { return c.LibVersion })},
	{"FLAGS", true, false, parseFlags},
	{"CAPA", true, false, parseCapabilities},
	{"DB", true, false, parseDatabase},
	{"MAXAGE", false, false, secondsSince("maxage", func(c *Description) int64 { return c.Created })},
	{"IDLE", false, false, secondsSince("idle", func(c *Description) int64 { return c.LastActive })},
}

// filterParser parses the options of CLIENT LIST or CLIENT KILL.
type filterParser struct {
	filter
	registry *Registry
	now      int64                    // ms
	listing  bool                     // CLIENT LIST, which treats invalid IDs differently
	remote   bool                     // another node sent the options, so local client IDs match nothing
	ids      map[bool]map[uint64]bool // the values of ID (false) and NOT-ID (true)
}

func (p *filterParser) parse(args [][]byte) error {
	p.ids = make(map[bool]map[uint64]bool)
	for len(args) > 1 {
		option, negated := bytes.CutPrefix(bytes.ToUpper(args[0]), []byte("NOT-"))
		if string(option) == "ID" {
			n, err := p.parseIDs(args[1:], negated)
			if err != nil {
				return err
			}
			args = args[1+n:]
			continue
		}
		if err := p.parseOption(string(option), negated, args[1]); err != nil {
			return err
		}
		args = args[2:]
	}
	if len(args) > 0 {
		return protocol.ErrSyntax
	}
	return nil
}

func (p *filterParser) parseOption(option string, negated bool, value []byte) error {
	if option == "SKIPME" && !negated {
		p.skipMe = argv.Is(value, "YES")
		if !p.skipMe && !argv.Is(value, "NO") {
			return protocol.ErrSyntax
		}
		return nil
	}
	i := slices.IndexFunc(attributes, func(a attribute) bool { return a.option == option && (a.negatable || !negated) })
	if i < 0 {
		return protocol.ErrSyntax
	}
	a := &attributes[i]
	matches, err := a.parse(p, value)
	p.add(test{a, matches, negated})
	return err
}

// add adds a test, which replaces an earlier test of the same option.
func (p *filterParser) add(t test) {
	p.tests = slices.DeleteFunc(p.tests, func(o test) bool { return o.option == t.option && o.negated == t.negated })
	p.tests = append(p.tests, t)
}

// parseIDs parses the leading numbers of args and returns their count. Repeated options accumulate.
func (p *filterParser) parseIDs(args [][]byte, negated bool) (n int, err error) {
	ids := p.ids[negated]
	if ids == nil {
		ids = make(map[uint64]bool)
		p.ids[negated] = ids
		p.add(test{&attribute{option: "ID"}, func(c *Description) bool { return ids[c.ID] }, negated})
	}
	for ; n < len(args); n++ {
		id, ok := protocol.ParseInt(args[n])
		if !ok {
			break
		}
		if !p.listing && (id < 1 || id == math.MaxInt64) {
			return 0, errKillID
		}
		if !p.remote || id >= idsPerNode {
			ids[p.registry.LocalID(uint64(id))] = true
		}
	}
	switch {
	case n > 0:
		return n, nil
	case p.listing:
		return 0, errClientID
	}
	return 0, errKillID
}

// equals returns the parser of an attribute that must equal the value. An empty value matches nothing,
// so that a script with an unset variable does not kill all unnamed connections.
func equals(of func(*Description) string) func(*filterParser, []byte) (predicate, error) {
	return func(_ *filterParser, value []byte) (predicate, error) {
		want := string(value)
		return func(c *Description) bool { return want != "" && of(c) == want }, nil
	}
}

// secondsSince returns the parser of an option that gives the minimum age of a timestamp.
func secondsSince(name string, since func(*Description) int64) func(*filterParser, []byte) (predicate, error) {
	return func(p *filterParser, value []byte) (predicate, error) {
		least, ok := protocol.ParseInt(value)
		switch {
		case !ok:
			return nil, errNoInteger(name)
		case least < 1:
			return nil, errNotPositive(name)
		}
		return func(c *Description) bool { return (p.now-since(c))/1000 >= least }, nil
	}
}

func parseClass(_ *filterParser, value []byte) (predicate, error) {
	class, ok := classOf(value)
	if !ok {
		return nil, errClientType(value)
	}
	return func(c *Description) bool { return c.class() == class }, nil
}

func parseUser(p *filterParser, value []byte) (predicate, error) {
	user := p.registry.o.Users.Lookup(string(value))
	if user == nil {
		return nil, errNoUser(value)
	}
	return func(c *Description) bool { return c.User == user }, nil
}

// flagLetters are the client flags that Redis and Valkey define.
const flagLetters = "bcdeirtuxABEIMNOPRSTU"

func parseFlags(_ *filterParser, value []byte) (predicate, error) {
	if strings.Trim(string(value), flagLetters) != "" {
		return nil, errUnknownLetters("flags", value)
	}
	return func(c *Description) bool { return containsAll(c.flags(), value) }, nil
}

// parseCapabilities accepts the letter of CLIENT CAPA redirect, a capability that no connection has here.
func parseCapabilities(_ *filterParser, value []byte) (predicate, error) {
	if strings.Trim(string(value), "r") != "" {
		return nil, errUnknownLetters("capa", value)
	}
	return func(*Description) bool { return len(value) == 0 }, nil
}

func containsAll(letters string, want []byte) bool {
	return !slices.ContainsFunc(want, func(b byte) bool { return strings.IndexByte(letters, b) < 0 })
}

func parseDatabase(p *filterParser, value []byte) (predicate, error) {
	db, ok := protocol.ParseInt(value)
	databases := p.registry.o.Config.Int("databases")
	switch {
	case !ok:
		return nil, errNoInteger("DB")
	case db < 0 || db >= databases:
		return nil, errDatabaseRange(databases)
	}
	return func(c *Description) bool { return int64(c.DB) == db }, nil
}

func classOf(name []byte) (class string, ok bool) {
	switch {
	case argv.Is(name, "NORMAL"):
		return classNormal, true
	case argv.Is(name, "SLAVE"), argv.Is(name, "REPLICA"):
		return classReplica, true
	case argv.Is(name, "PUBSUB"):
		return classPubSub, true
	case argv.Is(name, "MASTER"), argv.Is(name, "PRIMARY"):
		return classMaster, true
	}
	return "", false
}
