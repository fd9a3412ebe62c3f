package command

import (
	"iter"

	"github.com/cachedserver/cached/server/store"
)

// A command of many keys, fields or members has their memory fetched some at a time, so that its waits for memory overlap.

// eachKey yields the arguments from a position on, which are keys.
func (c *Call) eachKey(first int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for i := first; i < len(c.Args); i++ {
			c.prefetchKeys(first, i, 1)
			if !yield(c.Args[i]) {
				return
			}
		}
	}
}

// prefetchKeys is called before the key at position i is looked up. From first on each step-th argument is a key.
func (c *Call) prefetchKeys(first, i, step int) {
	if i+step < len(c.Args) && (i-first)%(step*store.MaxPrefetch) == 0 {
		c.DB.PrefetchLocked(c.Args[i:], step)
	}
}

// eachElement yields the arguments behind the key, which are its fields or members.
func (c *Call) eachElement() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for i := 2; i < len(c.Args); i++ {
			c.prefetchElements(2, i, 1)
			if !yield(c.Args[i]) {
				return
			}
		}
	}
}

// prefetchElements is prefetchKeys for fields or members of the command's key.
func (c *Call) prefetchElements(first, i, step int) {
	if i+step*(store.MinPrefetchElements-1) < len(c.Args) && (i-first)%(step*store.MaxPrefetch) == 0 {
		left := (len(c.Args) - i + step - 1) / step
		c.DB.PrefetchElements(c.Args[1], left, func(n int) []byte { return c.Args[i+n*step] })
	}
}
