package request

import (
	"bytes"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

// ReadAhead is how far an execution context has read into a pipeline. Commands are Parsed some at a
// time, so that the memory of all their keys is on its way before the first of
// them runs. Nothing else is done early: checks, limits and time are each
// command's own when its turn comes.
//
// Arguments are slices of the input, which the caller keeps as it is.
type ReadAhead struct {
	calls [store.MaxPrefetch]Parsed
	keys  [store.MaxPrefetch][]byte
	next  int // calls[next:n] are still to run
	n     int
	args  [][]byte // memory of the calls' arguments
}

// Parsed is a command read from the input.
type Parsed struct {
	Args [][]byte // none: an empty line
	Size int      // bytes of input
}

const (
	ArgsRoom  = 16 * store.MaxPrefetch // room for arguments; more is made for one command
	leastRoom = 8                      // for the arguments of another command
)

// Take returns the next command of in, whose beginning is where the one before
// ended. Size = 0: it is not yet complete.
func (a *ReadAhead) Take(p *protocol.Parser, in []byte, lim *protocol.Limits, table *command.Table, db *store.DB) (c Parsed, err error) {
	if a.next == a.n {
		if err := a.read(p, in, lim); err != nil || a.n == 0 {
			return Parsed{}, err
		}
		if a.n > 1 {
			a.warm(table, db)
		}
	}
	a.next++
	return a.calls[a.next-1], nil
}

// read parses what is whole. A fault behind other commands is left for when
// they have run.
func (a *ReadAhead) read(p *protocol.Parser, in []byte, lim *protocol.Limits) error {
	a.Forget()
	room := a.args[:0]
	for a.n < len(a.calls) && len(in) > 0 {
		size, args, err := p.Next(in, room, lim)
		if err != nil && a.n > 0 {
			p.Reset()
			return nil
		}
		if err != nil || size == 0 {
			return err
		}
		a.calls[a.n] = Parsed{args, size}
		a.n++
		if cap(args) > cap(a.args) {
			a.args = args[:0]
		}
		in, room = in[size:], args[len(args):]
		if cap(room) < max(len(args), leastRoom) {
			break
		}
	}
	return nil
}

// warm has the keys' memory fetched.
func (a *ReadAhead) warm(table *command.Table, db *store.DB) {
	n := 0
	for i := range a.calls[:a.n] {
		if key := likelyKey(a.calls[i].Args); key != nil && (n == 0 || !bytes.Equal(key, a.keys[n-1])) {
			a.keys[n] = key
			n++
		}
	}
	switch {
	case n > 1:
		db.Prefetch(a.keys[:n])
	case n == 1 && a.n >= store.MinPrefetchElements:
		a.warmElements(table, db)
	}
}

// likelyKey guesses a command's first key without resolving the command, or returns nil. A wrong
// guess only wastes a prefetch.
func likelyKey(args [][]byte) []byte {
	if len(args) < 2 {
		return nil
	}

	// The keys of the EVAL and FCALL families follow the script and the number of keys.
	if name := args[0]; len(args) > 3 && len(name) >= 4 {
		const lowerCase = 0x20
		switch [4]byte{name[0] | lowerCase, name[1] | lowerCase, name[2] | lowerCase, name[3] | lowerCase} {
		case [4]byte{'e', 'v', 'a', 'l'}, [4]byte{'f', 'c', 'a', 'l'}:
			return args[3]
		}
	}
	return args[1]
}

// elementLast names the commands that look up one field or member, and tells whether that is their last
// argument, behind options and a score. Else it follows the key.
var elementLast = map[string]bool{
	"HGET": false, "HSET": false, "HSETNX": false, "HDEL": false, "HEXISTS": false, "HINCRBY": false, "HINCRBYFLOAT": false,
	"SADD": false, "SREM": false, "SISMEMBER": false,
	"ZSCORE": false, "ZREM": false, "ZRANK": false, "ZREVRANK": false, "ZADD": true, "ZINCRBY": true,
}

// warmElements is warm for commands on one key. All are taken to be like the first.
func (a *ReadAhead) warmElements(table *command.Table, db *store.DB) {
	first := a.calls[0].Args
	if len(first) < 3 {
		return
	}
	cmd := table.Lookup(first[0])
	if cmd == nil {
		return
	}
	last, known := elementLast[cmd.Name]
	if !known {
		return
	}
	db.PrefetchElements(first[1], a.n, func(i int) []byte {
		switch args := a.calls[i].Args; {
		case len(args) < 3:
			return nil
		case last:
			return args[len(args)-1]
		default:
			return args[2]
		}
	})
}

// Drop forgets what was read and not run: it will be read again.
func (a *ReadAhead) Drop(p *protocol.Parser) {
	if a.next < a.n {
		a.Forget()
		p.Reset()
	}
}

// Forget empties the queue.
func (a *ReadAhead) Forget() { a.next, a.n = 0, 0 }

// maxIdleArgs limits the room for arguments that one command leaves behind.
const maxIdleArgs = 1024

// Init makes the room for arguments.
func (a *ReadAhead) Init() { a.args = make([][]byte, 0, ArgsRoom) }

// Trim gives up the room that a command with very many arguments has needed.
func (a *ReadAhead) Trim() {
	if cap(a.args) > maxIdleArgs {
		a.Init()
	}
}

// ReleaseInput forgets the arguments of the last commands, which keep their input buffer alive.
func (a *ReadAhead) ReleaseInput() {
	clear(a.args[:cap(a.args)])
	clear(a.calls[:])
	clear(a.keys[:])
}

// Prefetch is warm for the first commands of several connections of a loop.
// Without pipelines the waits for memory were a tenth of a GET.
func (a *ReadAhead) Prefetch(db *store.DB, inputs [][]byte) {
	keys := a.keys[:0]
	for _, in := range inputs[:min(len(inputs), cap(keys))] {
		if key := protocol.FirstArgument(in); key != nil {
			keys = append(keys, key)
		}
	}
	db.Prefetch(keys)
}
