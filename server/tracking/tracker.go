package tracking

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cachedserver/cached/protocol"
)

// Tracker is what a client asked for. It is replaced as a whole, but for the word of
// CLIENT CACHING, which is the client's own thread's. A nil one does not track.
type Tracker struct {
	client Client
	table  *Table

	bcast, optIn, optOut, noLoop bool

	redirect uint64   // connection that gets the messages; 0: the client's own
	prefixes []string // of bcast
	broken   atomic.Bool
	notified atomic.Bool // see ClearNotified
	caching  caching     // what CLIENT CACHING said for the next command
}

type caching uint8

const (
	cachingUnsaid caching = iota
	cachingYes
	cachingNo
)

// Parse reads the options of CLIENT TRACKING.
func (tab *Table) Parse(args [][]byte) (*Tracker, error) {
	t := &Tracker{table: tab}
	for ; len(args) > 0; args = args[1:] {
		switch word := strings.ToUpper(string(args[0])); {
		case word == "REDIRECT" && len(args) > 1:
			if args = args[1:]; t.redirect != 0 {
				return nil, errTwoRedirects
			}
			id, ok := protocol.ParseInt(args[0])
			if !ok {
				return nil, protocol.ErrNotInteger
			}
			if id <= 0 || !tab.exists(uint64(id)) {
				return nil, errNoRedirect
			}
			t.redirect = uint64(id)
		case word == "PREFIX" && len(args) > 1:
			args = args[1:]
			t.prefixes = append(t.prefixes, string(args[0]))
		case word == "BCAST":
			t.bcast = true
		case word == "OPTIN":
			t.optIn = true
		case word == "OPTOUT":
			t.optOut = true
		case word == "NOLOOP":
			t.noLoop = true
		default:
			return nil, protocol.ErrSyntax
		}
	}
	return t, nil
}

// replaces tells whether t may follow upon old, which may be nil. Prefixes add up.
func (t *Tracker) replaces(old *Tracker) error {
	switch {
	case !t.bcast && len(t.prefixes) > 0:
		return errPrefixAlone
	case old != nil && old.bcast != t.bcast:
		return errSwitchBcast
	case t.bcast && (t.optIn || t.optOut):
		return errOptBcast
	case t.optIn && t.optOut:
		return errOptBoth
	case old != nil && (old.optIn && t.optOut || old.optOut && t.optIn):
		return errSwitchOpt
	case t.bcast:
		return t.addPrefixes(old)
	}
	return nil
}

// addPrefixes joins the new prefixes, of which none may contain another, with those that
// the client has. None at all means every key.
func (t *Tracker) addPrefixes(old *Tracker) error {
	if prefixBytes(t.prefixes)+prefixBytes(old.Prefixes()) > maxPrefixBytes {
		return errManyPrefixes
	}
	for i, p := range t.prefixes {
		for _, q := range old.Prefixes() {
			if overlap(p, q) {
				return errPrefixOld(p, q)
			}
		}
		for _, q := range t.prefixes[i+1:] {
			if overlap(p, q) {
				return errPrefixNew(p, q)
			}
		}
	}
	if len(t.prefixes) == 0 && !slices.Contains(old.Prefixes(), "") {
		t.prefixes = append(t.prefixes, "")
	}
	t.prefixes = append(t.prefixes, old.Prefixes()...)
	return nil
}

const (
	prefixCost     = 256     // approximate memory of a prefix, besides its name
	maxPrefixBytes = 1 << 20 // of one client; this also limits the quadratic search for overlaps
)

func prefixBytes(prefixes []string) (n int64) {
	for _, p := range prefixes {
		n += int64(len(p)) + prefixCost
	}
	return n
}

func overlap(p, q string) bool { return strings.HasPrefix(p, q) || strings.HasPrefix(q, p) }

// Notes tells whether what the client reads now is to be remembered.
func (t *Tracker) Notes() bool {
	return t != nil && !t.bcast && !(t.optIn && t.caching != cachingYes) && !(t.optOut && t.caching == cachingNo)
}

// Say takes the word of CLIENT CACHING: YES or NO.
func (t *Tracker) Say(word []byte) error {
	if t == nil {
		return errNotCaching
	}
	switch strings.ToUpper(string(word)) {
	case "YES":
		if !t.optIn {
			return errCachingYes
		}
		t.caching = cachingYes
	case "NO":
		if !t.optOut {
			return errCachingNo
		}
		t.caching = cachingNo
	default:
		return protocol.ErrSyntax
	}
	return nil
}

// Said tells whether CLIENT CACHING has said something.
func (t *Tracker) Said() bool { return t != nil && t.caching != cachingUnsaid }

// Spent ends what CLIENT CACHING said, after the command that it was said for.
func (t *Tracker) Spent() { t.caching = cachingUnsaid }

// Bcast tells whether the client listens to prefixes.
func (t *Tracker) Bcast() bool { return t != nil && t.bcast }

// Prefixes are those that the client listens to.
func (t *Tracker) Prefixes() []string {
	if t == nil {
		return nil
	}
	return t.prefixes
}

// Redirect is the client that gets the messages: 0 itself, -1 it does not track.
func (t *Tracker) Redirect() int64 {
	if t == nil {
		return -1
	}
	return int64(t.redirect)
}

// Broken tells whether the client that gets the messages is gone.
func (t *Tracker) Broken() bool {
	return t != nil && t.redirect != 0 && !t.table.exists(t.redirect)
}

// Flags are Redis's words for how the client tracks.
func (t *Tracker) Flags() []string {
	if t == nil {
		return []string{"off"}
	}
	all := []struct {
		set  bool
		name string
	}{
		{true, "on"}, {t.bcast, "bcast"},
		{t.optIn, "optin"}, {t.optIn && t.caching == cachingYes, "caching-yes"},
		{t.optOut, "optout"}, {t.optOut && t.caching == cachingNo, "caching-no"},
		{t.noLoop, "noloop"}, {t.Broken(), "broken_redirect"},
	}
	var names []string
	for _, f := range all {
		if f.set {
			names = append(names, f.name)
		}
	}
	return names
}
