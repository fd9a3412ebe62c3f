package cli

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/spf13/pflag"

	"github.com/cachedserver/cached/server/config"
)

// evictChoice selects the keys that may be evicted.
type evictChoice struct {
	prefixes  config.Evict
	databases config.EvictDB
}

// String describes the chosen keys. It returns "" if the choice lists no prefix and no database.
func (c evictChoice) String() string {
	var parts []string
	if c.databases != "" {
		parts = append(parts, "keys in database "+strings.ReplaceAll(string(c.databases), ",", " or "))
	}
	if prefixes := c.prefixes.Prefixes(); len(prefixes) > 0 {
		parts = append(parts, "keys that start with "+strings.Join(prefixes, " or "))
	}
	return strings.Join(parts, " and ")
}

// evictFlags are --evict and --evict-db.
type evictFlags struct {
	set                 *pflag.FlagSet
	prefixes, databases []string
}

// add declares the flags. keywords names the other values that --evict accepts.
func (e *evictFlags) add(f *pflag.FlagSet, keywords string) {
	e.set = f
	f.StringSliceVar(&e.databases, "evict-db", nil, "`list` of the databases whose keys may be evicted")
	f.StringSliceVar(&e.prefixes, "evict", nil, "`list` of the key prefixes that may be evicted in any database, or "+keywords)
}

func (e *evictFlags) parse() (c evictChoice, err error) {
	if e.set.Changed("evict") {
		c.prefixes, err = parseEvictList(e.prefixes)
		if err != nil {
			return c, usageError("--evict: " + err.Error())
		}
	}

	if e.set.Changed("evict-db") {
		c.databases, err = config.ParseEvictDB(strings.Join(e.databases, ","))
		if err != nil {
			return c, usageError("--evict-db: " + err.Error())
		}
	}
	return c, nil
}

// parseEvictList refuses quoted items that the evict setting would split into shorter prefixes.
func parseEvictList(items []string) (config.Evict, error) {
	for _, item := range items {
		if strings.Contains(item, ",") || strings.ContainsFunc(item, unicode.IsSpace) {
			return "", fmt.Errorf("%q contains a comma or a space; use PREFIX SET for such a prefix", item)
		}
	}
	return config.ParseEvict(strings.Join(items, ","))
}
