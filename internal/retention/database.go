package retention

import (
	"strconv"
	"strings"
)

// DatabaseRule returns the name under which the rule of a database is listed and stored among the prefix rules.
func DatabaseRule(db int) string { return "(db" + strconv.Itoa(db) + ")" }

// RuleDatabase returns the database that a rule selects. It returns false for the name of a prefix rule.
func RuleDatabase(name string) (db int, ok bool) {
	db, err := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(name, "(db"), ")"))
	return db, err == nil && db >= 0 && name == DatabaseRule(db)
}

// RuleCommand returns the command that restores a rule from its name and its stored text, such as "SET TTL 7" or "DEL".
func RuleCommand(name, text string) []string {
	verb, options, _ := strings.Cut(text, " ")
	if db, ok := RuleDatabase(name); ok {
		verb, name = verb+"DB", strconv.Itoa(db)
	}
	return append([]string{"PREFIX", verb, name}, strings.Fields(options)...)
}

// CacheField is the field of INFO persistence that lists the cache databases, if there are any.
const CacheField = "cached_cache_databases"

// FormatDatabases returns the value of CacheField, such as "db1,db2".
func FormatDatabases(databases []int) string {
	var names []string
	for _, db := range databases {
		names = append(names, "db"+strconv.Itoa(db))
	}
	return strings.Join(names, ",")
}

// NameDatabases returns a phrase such as "database 1" or "databases 1, 2".
func NameDatabases(databases []int) string {
	numbers := strings.NewReplacer("db", "", ",", ", ").Replace(FormatDatabases(databases))
	if len(databases) == 1 {
		return "database " + numbers
	}
	return "databases " + numbers
}
