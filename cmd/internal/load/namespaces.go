package load

import (
	"cmp"
	"slices"
	"strings"

	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/server/value"
)

// Namespaces maps the namespaces that own the chosen databases on the source to those that own them on the
// target. Functions and tags belong to a namespace instead of a database. A nil map keeps all namespaces.
type Namespaces map[string][]string

// Namespaces returns the namespaces of the chosen databases, given the users of both sides.
func (d Databases) Namespaces(source, target []User) Namespaces {
	if d == nil {
		return nil
	}
	n := Namespaces{}
	for _, db := range d.Sources() {
		if from, to := namespaceOf(source, db), namespaceOf(target, d[db]); !slices.Contains(n[from], to) {
			n[from] = append(n[from], to)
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

func (n Namespaces) targets(space string) []string {
	if n == nil {
		return []string{space}
	}
	return n[space]
}

// Tag returns the name that a tag of the source has on the target. It returns false unless there is exactly one.
func (n Namespaces) Tag(tag []byte) (stored []byte, ok bool) {
	from, name := namespace.Split(tag)
	if to := n.targets(string(from)); len(to) == 1 {
		return namespace.Qualify(to[0], name), true
	}
	return nil, false
}

// MoveTags gives the tags of a lease their namespaces on the target. It returns false if Tag would for one of them. The
// value must then be left out, because it would miss its invalidations.
func (n Namespaces) MoveTags(lease *value.Lease) bool {
	if n == nil {
		return true
	}
	var moved []value.Tag
	for tag := range value.Tags(lease.Tags) {
		for from, to := range n { // order: one matches
			if namespace.Hash([]byte(from)) == tag.Space() && len(to) == 1 {
				moved = append(moved, tag.In(namespace.Hash([]byte(to[0]))))
			}
		}
	}
	complete := len(moved) == value.CountTags(lease.Tags)
	lease.Tags = value.EncodeTags(moved)
	return complete
}

// Libraries returns the code that the target must store for some function libraries of the source.
func (n Namespaces) Libraries(codes ...string) (stored []string) {
	for _, code := range codes {
		from := libraryField(code, "namespace")
		first, rest, _ := strings.Cut(code, "\n")
		first = strings.Replace(first, " namespace="+from, "", 1)
		for _, to := range n.targets(from) {
			switch to {
			case from:
				stored = append(stored, code)
			case "":
				stored = append(stored, first+"\n"+rest)
			default:
				stored = append(stored, first+" namespace="+to+"\n"+rest)
			}
		}
	}
	return stored
}

// LibraryNames returns the names that a library of the source has on the target.
func (n Namespaces) LibraryNames(name string) (stored []string) {
	from, plain, qualified := strings.Cut(name, "/")
	if !qualified {
		from, plain = "", name
	}
	for _, to := range n.targets(from) {
		stored = append(stored, strings.TrimPrefix(to+"/"+plain, "/"))
	}
	return stored
}
