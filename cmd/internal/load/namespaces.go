package load

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/internal/retention"
)

// User is the part of an ACL user that identifies an application.
type User struct {
	Name, Namespace string
	Databases       []int // of its db= rule
}

// ParseUser parses a line of ACL LIST.
func ParseUser(line string) (u User) {
	line, _, _ = strings.Cut(strings.TrimPrefix(line, "user "), " (") // selectors
	u.Name, line, _ = strings.Cut(line, " ")
	for _, rule := range strings.Fields(line) {
		switch name, value, _ := strings.Cut(rule, "="); name {
		case "namespace":
			u.Namespace = value
		case "db":
			for text := range strings.SplitSeq(value, ",") {
				db, _ := strconv.Atoi(text) // the server has validated it
				u.Databases = append(u.Databases, db)
			}
		}
	}
	return u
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

// Namespaces maps the namespaces that own the chosen databases on the source to those that own them on the
// target. Functions and tags belong to a namespace instead of a database. A nil map keeps all namespaces.
type Namespaces map[string]string

// Namespaces returns the namespaces of the chosen databases, given the users of both sides.
func (d Databases) Namespaces(source, target []User) Namespaces {
	if d == nil {
		return nil
	}
	n := Namespaces{}
	for _, db := range d.Sources() {
		from := namespaceOf(source, db)
		if to, ok := n[from]; !ok || to == from { // KeepsTags must notice any change
			n[from] = namespaceOf(target, d[db])
		}
	}
	return n
}

func namespaceOf(users []User, db int) (space string) {
	for _, u := range users {
		if slices.Contains(u.Databases, db) {
			space = cmp.Or(space, u.Namespace)
		}
	}
	return space
}

// Has reports whether a namespace of the source owns a chosen database.
func (n Namespaces) Has(space string) bool {
	_, ok := n[space]
	return ok || n == nil
}

// KeepsTags reports whether the tags of read-through values stay valid. A value stores only hashes of its
// tags, so no client could invalidate it in another namespace.
func (n Namespaces) KeepsTags() bool {
	for from, to := range n { // order: any difference is enough
		if from != to {
			return false
		}
	}
	return true
}

// Library returns the code that the target must store for a function library, if the library is chosen.
func (n Namespaces) Library(code string) (stored string, chosen bool) {
	from := libraryField(code, "namespace")
	to, chosen := n[from]
	if !chosen || from == to {
		return code, n.Has(from)
	}
	first, rest, _ := strings.Cut(code, "\n")
	if first = strings.Replace(first, " namespace="+from, "", 1); to != "" {
		first += " namespace=" + to
	}
	return first + "\n" + rest, true
}

// LibraryName returns the name that a library of the source has on the target, if the library is chosen.
func (n Namespaces) LibraryName(name string) (stored string, chosen bool) {
	from, plain, qualified := strings.Cut(name, "/")
	if !qualified {
		from, plain = "", name
	}
	to, chosen := n[from]
	return strings.TrimPrefix(to+"/"+plain, "/"), chosen
}
