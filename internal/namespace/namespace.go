// Package namespace keeps apart the channels, tags and functions of applications that use the same names. The ACL rule
// namespace=NAME puts a user into a namespace, and all other users share the one with the empty name.
//
// A node qualifies a name when a client sends it, and removes the qualifier when it sends the name back. Logs, the bus
// and replicas therefore carry ordinary names. Names in the empty namespace stay unchanged, unless they look qualified.
package namespace

import (
	"bytes"
	"regexp"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// A qualified name is the marker, the namespace, a space and the name.
var marker = []byte("\xffns:")

var validName = regexp.MustCompile(`^[a-z0-9_.-]{1,64}$`) // function names ignore case

// Valid reports whether name can be given to a namespace.
func Valid(name string) bool { return validName.MatchString(name) }

// Qualify returns the form of a name that differs from every name in another namespace.
func Qualify(space string, name []byte) []byte {
	if space == "" && !bytes.HasPrefix(name, marker) {
		return name
	}
	return slices.Concat(marker, []byte(space), []byte(" "), name)
}

// Split reverses Qualify. The results refer to its argument.
func Split(qualified []byte) (space, name []byte) {
	rest, found := bytes.CutPrefix(qualified, marker)
	if !found {
		return nil, qualified
	}
	space, name, _ = bytes.Cut(rest, []byte(" "))
	return space, name
}

// Hash returns the number by which stored tags refer to a namespace. It has 31 bits, and is 0 only for the empty name.
func Hash(space []byte) uint32 {
	if len(space) == 0 {
		return 0
	}
	return max(uint32(xxhash.Sum64(space))>>1, 1)
}

// Scope describes the tags, functions, connections and databases that a user can reach.
type Scope struct {
	Name string // the user's namespace
	All  bool   // the user has alldbs and no namespace, so it also reaches the other namespaces

	Databases Databases
}

// Reaches reports whether the scope includes a namespace.
func (s Scope) Reaches(space string) bool { return s.All || s.Name == space }

// Tag returns the stored form of a tag. A user who reaches all namespaces passes stored tags, as a migration does.
func (s Scope) Tag(tag []byte) []byte {
	if s.All {
		return tag
	}
	return Qualify(s.Name, tag)
}

// Function returns the stored name of a function or library, such as "shop/add". Redis allows no slash in these names.
func (s Scope) Function(name []byte) []byte {
	if s.All || s.Name == "" && !bytes.Contains(name, []byte("/")) {
		return name
	}
	return slices.Concat([]byte(s.Name), []byte("/"), name)
}

// Viewer is a client that learns of changes to keys and tags. Any goroutine may call its methods.
type Viewer interface {
	// MayUse reports whether the client may learn of the keys in a database.
	MayUse(db int) bool
	Scope() Scope
}
