package command

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
)

// sortOptions walks over the options of SORT as its handler does. Words that are
// none are passed over; the handler refuses them.
func sortOptions(args [][]byte, visit func(at int) (more bool)) {
	for i := 2; i < len(args); i++ {
		behind := len(args) - 1 - i
		switch a := args[i]; {
		case equalFold(a, "LIMIT") && behind >= 2:
			i += 2
		case behind >= 1 && (equalFold(a, "STORE") || equalFold(a, "BY") || equalFold(a, "GET")):
			if !visit(i) {
				return
			}
			i++
		}
	}
}

// sortDestination is the position of the key behind STORE; the last one counts.
func sortDestination(args [][]byte) (pos int) {
	sortOptions(args, func(at int) bool {
		if equalFold(args[at], "STORE") {
			pos = at + 1
		}
		return true
	})
	return pos
}

// sortBeyond refuses patterns, which make keys of the elements.
func sortBeyond(args [][]byte) (err error) {
	sortOptions(args, func(at int) bool {
		switch {
		case equalFold(args[at], "GET"):
			err = ErrSortGet
		case equalFold(args[at], "BY") && hasStar(args[at+1]):
			err = ErrSortBy
		}
		return err == nil
	})
	return err
}

// sortApart refuses patterns that lack the list's hash tag. A colocation rule can separate two tags of one slot.
func sortApart(args [][]byte) error {
	return checkSortTags(args, func(pattern []byte) bool { return bytes.Equal(layout.HashedPart(pattern), layout.HashedPart(args[1])) })
}

// ApartUnder is Apart for known colocation rules, so it accepts another tag in the same slot and partition.
// It returns nil if the command has no Apart.
func (c *Command) ApartUnder(rules *layout.Rules, args [][]byte) error {
	if c.Apart == nil {
		return nil
	}
	if err := c.Apart(args); err != ErrSortGetSlots && err != ErrSortBySlots {
		return err
	}
	return checkSortTags(args, func(pattern []byte) bool {
		return protocol.Slot(pattern) == protocol.Slot(args[1]) && rules.Match(pattern) == rules.Match(args[1])
	})
}

// checkSortTags refuses a pattern unless it has a fixed hash tag and is accepted.
func checkSortTags(args [][]byte, accept func(pattern []byte) bool) (err error) {
	sortOptions(args, func(at int) bool {
		switch {
		case equalFold(args[at], "STORE") || !hasStar(args[at+1]) || hasFixedTag(args[at+1]) && accept(args[at+1]):
		case equalFold(args[at], "GET"):
			err = ErrSortGetSlots
		default:
			err = ErrSortBySlots
		}
		return err == nil
	})
	return err
}

// SortPatternKeys appends the keys that the patterns of a call of SORT make of an element.
func SortPatternKeys(args [][]byte, element []byte, keys [][]byte) [][]byte {
	sortOptions(args, func(at int) bool {
		if !equalFold(args[at], "STORE") {
			if key, _ := patternKey(args[at+1], element); key != nil {
				keys = append(keys, key)
			}
		}
		return true
	})
	return keys
}

// patternKey is the key that a pattern names for an element, and the field of the hash there, if
// it names one; nil: the pattern names no key.
func patternKey(pattern, element []byte) (key, field []byte) {
	before, after, ok := bytes.Cut(pattern, []byte("*"))
	if !ok {
		return nil, nil
	}
	name, field, _ := bytes.Cut(after, []byte("->"))
	if len(field) == 0 {
		name = after
	}
	return slices.Concat(before, element, name), field
}

// hasFixedTag reports whether a pattern has a hash tag before its star.
func hasFixedTag(pattern []byte) bool {
	i := bytes.IndexByte(pattern, '{')
	if i < 0 {
		return false
	}
	n := bytes.IndexByte(pattern[i+1:], '}')
	return n > 0 && bytes.IndexByte(pattern[:i+1+n], '*') < 0
}

func hasStar(pattern []byte) bool {
	for _, b := range pattern {
		if b == '*' {
			return true
		}
	}
	return false
}
