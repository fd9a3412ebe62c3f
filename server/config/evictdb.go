package config

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/internal/retention"
)

// EvictDB is a value of the evict-db setting: empty, or sorted database numbers separated by commas.
type EvictDB string

// maxEvictDatabases leaves room for maxEvictPrefixes among the rules of a cluster.
const maxEvictDatabases = 30

// ParseEvictDB parses database numbers that are separated by commas or white space.
func ParseEvictDB(text string) (EvictDB, error) {
	words := evictItems(text)
	if len(words) == 0 || len(words) > maxEvictDatabases {
		return "", fmt.Errorf("the list has %d items; specify 1 to %d database numbers", len(words), maxEvictDatabases)
	}

	var numbers []int
	for _, word := range words {
		n, err := strconv.ParseUint(word, 10, 31)
		if err != nil {
			return "", fmt.Errorf("%q is not a database number", word)
		}
		numbers = append(numbers, int(n))
	}
	slices.Sort(numbers)

	words = words[:0]
	for _, n := range slices.Compact(numbers) {
		words = append(words, strconv.Itoa(n))
	}
	return EvictDB(strings.Join(words, ",")), nil
}

// Numbers returns the databases that dbs lists, in ascending order.
func (dbs EvictDB) Numbers() (numbers []int) {
	for _, word := range evictItems(string(dbs)) {
		if n, err := strconv.Atoi(word); err == nil {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

// Check reports whether dbs can be combined with e on a server that has this many databases.
func (dbs EvictDB) Check(e Evict, databases int) error {
	switch numbers := dbs.Numbers(); {
	case len(numbers) == 0:
		return nil
	case e == EvictAll:
		return errors.New("evict all already makes every database evictable")
	case slices.Max(numbers) >= databases:
		return fmt.Errorf("database %d does not exist, because the databases are numbered from 0 to %d", slices.Max(numbers), databases-1)
	case len(numbers) == databases:
		return errors.New("the list leaves no database protected")
	}
	return nil
}

// EvictDB returns the evict-db setting.
func (c *Config) EvictDB() EvictDB { return EvictDB(c.String("evict-db")) }

func isDatabaseRule(name string) bool {
	_, ok := retention.RuleDatabase(name)
	return ok
}

type evictDBKind struct{ Kind }

func (k evictDBKind) parse(words []string, in env) (*Value, error) {
	text := strings.Join(words, ",")
	dbs, err := ParseEvictDB(text)
	if err != nil && text != "" {
		return nil, err
	}
	return k.Kind.parse([]string{string(dbs)}, in)
}

func evictDBNeeds(v view) Faults {
	dbs := EvictDB(v.string("evict-db"))
	if err := dbs.Check(Evict(v.string("evict")), int(v.int("databases"))); err != nil {
		return Faults{v.fault("evict-db", err.Error(), "list only the databases of cached data, or remove the setting")}
	}
	if dbs == "" || v.bool("cluster-enabled") || v.string("join") != "" {
		return nil
	}
	return Faults{v.fault("evict-db", "only a cluster node accepts this setting", "set cluster-enabled yes, or set evict none and add the databases with PREFIX SETDB")}
}
