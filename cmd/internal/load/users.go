package load

import (
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/internal/retention"
)

// User is a line of ACL LIST.
type User struct {
	Line            string
	Name, Namespace string
	Rules           []string // without the selectors in parentheses
	Hashes          []string // of its passwords, oldest first
	Databases       []int    // in ascending order; nil unless it has db=
}

// ParseUser parses a line of ACL LIST.
func ParseUser(line string) User {
	own, _, _ := strings.Cut(strings.TrimPrefix(line, "user "), " (")
	name, rules, _ := strings.Cut(own, " ")
	u := User{Line: line, Name: name, Rules: strings.Fields(rules)}
	for _, rule := range u.Rules {
		if hash, ok := strings.CutPrefix(rule, "#"); ok {
			u.Hashes = append(u.Hashes, hash)
		} else if space, ok := strings.CutPrefix(rule, "namespace="); ok {
			u.Namespace = space
		} else if list, ok := strings.CutPrefix(rule, "db="); ok {
			for text := range strings.SplitSeq(list, ",") {
				db, _ := strconv.Atoi(text) // the server has validated and sorted them
				u.Databases = append(u.Databases, db)
			}
		}
	}
	return u
}

// Has reports whether the user has a rule.
func (u User) Has(rule string) bool { return slices.Contains(u.Rules, rule) }

// ReachesAllDatabases reports whether the user exists, and has no rule that limits its databases.
func (u User) ReachesAllDatabases() bool {
	return u.Name != "" && u.Databases == nil && !u.Has("freedbs") && !u.Has("resetdbs")
}

// IsApplication reports whether the user has the form that cached app add creates: its namespace is its own name, and it
// may use exactly two databases.
func (u User) IsApplication() bool { return u.Namespace == u.Name && len(u.Databases) == 2 }

// StateDB returns the database of an application's jobs, sessions and locks.
func (u User) StateDB() int { return u.Databases[0] }

// CacheDB returns the cache database of an application.
func (u User) CacheDB() int { return u.Databases[1] }

// Owner returns the name of the application that has a database, or "".
func Owner(users []User, db int) string {
	for _, u := range users {
		if u.IsApplication() && slices.Contains(u.Databases, db) {
			return u.Name
		}
	}
	return ""
}

// ReadUsers returns a server's users. It returns none if the server refuses ACL LIST.
func ReadUsers(ask retention.Ask) (users []User, err error) {
	r, err := ask("ACL", "LIST")
	if refusalIn(r) != "" {
		return nil, nil
	}
	for _, line := range r.Elems {
		users = append(users, ParseUser(string(line.Str)))
	}
	return users, err
}

// SaveUsers makes a node of cached write its users to its aclfile, or to its configuration file if it has none.
func SaveUsers(ask retention.Ask) error {
	aclfile, err := ask("CONFIG", "GET", "aclfile")
	if err != nil {
		return err
	}
	command := []string{"NODE", "CONFIG", "SAVE", "user"}
	if len(aclfile.Elems) == 2 && len(aclfile.Elems[1].Str) > 0 {
		command = []string{"ACL", "SAVE"}
	}
	_, err = ask(command...)
	return err
}
