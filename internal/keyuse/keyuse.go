// Package keyuse classifies commands by how an application uses them, for the tools that analyze
// traffic: the hot key statistics and the simulator's trace readers.
//
// The flags in the server's command table say how a command must be executed, which is a different
// question. LEASE has the write flag because a miss stores a lease, but applications read with it.
// A test checks this package against that table.
package keyuse

import (
	"iter"
	"strconv"
)

// Kind is the effect of a command on each of its keys.
type Kind uint8

// The kinds of command.
const (
	Other    Kind = iota // unknown, or with an effect that no other kind describes
	NoEffect             // uses no cached value by itself
	Read                 // reads the value, and may change its TTL or take a lease
	Peek                 // reads metadata, which eviction policies do not count as an access
	Take                 // reads the value and deletes the key
	Replace              // stores a complete value
	Modify               // changes a part of the value
	Put                  // adds or replaces named elements, such as hash fields
	Remove               // removes named elements
	Push                 // appends elements
	Trim                 // removes elements by position
	Expire               // changes the TTL
	Delete               // deletes the key
	Flush                // deletes keys without naming them
)

// IsRead reports whether commands of this kind count as reads and not as writes.
func (k Kind) IsRead() bool { return k == Read || k == Peek }

// Class describes a command.
type Class struct {
	Kind Kind
	keys keyRange
}

// keyRange holds positions among the arguments that follow the command's name.
type keyRange struct {
	first, step int  // step is 0 if there are no keys
	last        int  // counts from the end if it is negative
	counted     bool // the first argument is the number of keys
}

// Of returns the class of a command, given its name in upper case.
func Of(name string) Class { return classes[name] }

// Keys yields the positions of the keys in args, which excludes the command's name and may be invalid.
func (c Class) Keys(args [][]byte) iter.Seq[int] {
	return func(yield func(int) bool) {
		r := c.keys
		if r.step == 0 || len(args) == 0 {
			return
		}
		if r.counted {
			n, _ := strconv.ParseUint(string(args[0]), 10, 24)
			r.last = r.first + (int(n)-1)*r.step
		} else if r.last < 0 {
			r.last += len(args)
		}
		for i := r.first; i <= r.last && i < len(args); i += r.step {
			if !yield(i) {
				return
			}
		}
	}
}
