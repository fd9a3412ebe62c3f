package command

import (
	"slices"
	"strconv"

	"github.com/cachedserver/cached/server/rdb"
)

// Plain is a call that had an effect, in words that have the same effect on another
// node, whatever its clock says and whichever Redis since 7.0 it is: times are told
// as points, and nothing waits. foreign: no Redis up to 7.2 knows the command,
// or the payload that it has.
// The arguments are as they were if there is nothing to change.
func Plain(cmd *Command, args [][]byte, now int64) (plain [][]byte, foreign bool) {
	if f := plainForms[cmd.Name]; f != nil && cmd.Parent() == nil {
		args = f(args, now)
	}
	return args, newer(cmd.Since) || cmd.Group == "read-through" || cmd.restores() && newerPayload(args)
}

// PlainAtSource is like Plain, where now must be the time at which the command ran. A command that
// deleted its key by giving it an expiry time in the past becomes DEL, because no other DEL follows.
func PlainAtSource(cmd *Command, args [][]byte, now int64) (plain [][]byte, foreign bool) {
	plain, foreign = Plain(cmd, args, now)
	if at, ok := newExpiry(plain); ok && at <= now {
		return renamed("DEL", plain[1:2]), false
	}
	return plain, foreign
}

// newExpiry returns the expiry time in ms that a plain command gives to its key. It ignores SET and
// MSETEX, whose keys are stored and then expire normally.
func newExpiry(args [][]byte) (at int64, ok bool) {
	switch name := args[0]; {
	case equalFold(name, "PEXPIREAT"):
		return pxat.absolute(args[2])
	case equalFold(name, "EXPIREAT"):
		return exat.absolute(args[2])
	case equalFold(name, "RESTORE"):
		at, ok = ParseInt(args[2])
		return at, ok && at != 0
	case equalFold(name, "GETEX"), equalFold(name, "INCREX"):
		for i := 2; i+1 < len(args); i++ {
			if equalFold(args[i], "PXAT") {
				return pxat.absolute(args[i+1])
			} else if equalFold(args[i], "EXAT") {
				return exat.absolute(args[i+1])
			}
		}
	}
	return 0, false
}

// absolute parses the argument of an absolute unit as ms since the epoch.
func (u timeUnit) absolute(arg []byte) (int64, bool) {
	n, ok := ParseInt(arg)
	if !ok {
		return 0, false
	}
	return u.at(n, 0)
}

// newer tells whether a version is above 7.2.
func newer(since string) bool {
	const last = "7.2.9"
	return len(since) > len(last) || since > last
}

// plainForms are the commands whose effect depends on when they run, or that Redis sends as others.
var plainForms = map[string]func(args [][]byte, now int64) [][]byte{
	"SET":        func(a [][]byte, now int64) [][]byte { return pointOf(a, 3, len(a), now) },
	"SETEX":      func(a [][]byte, now int64) [][]byte { return plainSet(a, ex, now) },
	"PSETEX":     func(a [][]byte, now int64) [][]byte { return plainSet(a, px, now) },
	"GETSET":     func(a [][]byte, _ int64) [][]byte { return renamed("SET", a[1:]) },
	"GETEX":      func(a [][]byte, now int64) [][]byte { return pointOf(a, 2, len(a), now) },
	"INCREX":     func(a [][]byte, now int64) [][]byte { return pointOf(a, 2, len(a), now) },
	"MSETEX":     plainSetAll,
	"EXPIRE":     func(a [][]byte, now int64) [][]byte { return plainExpire(a, ex, now) },
	"PEXPIRE":    func(a [][]byte, now int64) [][]byte { return plainExpire(a, px, now) },
	"HEXPIRE":    func(a [][]byte, now int64) [][]byte { return plainFields(a, ex, now) },
	"HPEXPIRE":   func(a [][]byte, now int64) [][]byte { return plainFields(a, px, now) },
	"HSETEX":     func(a [][]byte, now int64) [][]byte { return pointOf(a, 2, fieldsAt(a), now) },
	"HGETEX":     func(a [][]byte, now int64) [][]byte { return pointOf(a, 2, fieldsAt(a), now) },
	"RESTORE":    plainRestore,
	"XREADGROUP": func(a [][]byte, _ int64) [][]byte { return unblocked(a) },
	"BLPOP":      func(a [][]byte, _ int64) [][]byte { return popped("LMPOP", "LEFT", a) },
	"BRPOP":      func(a [][]byte, _ int64) [][]byte { return popped("LMPOP", "RIGHT", a) },
	"BZPOPMIN":   func(a [][]byte, _ int64) [][]byte { return popped("ZMPOP", "MIN", a) },
	"BZPOPMAX":   func(a [][]byte, _ int64) [][]byte { return popped("ZMPOP", "MAX", a) },
	"BLMPOP":     func(a [][]byte, _ int64) [][]byte { return renamed("LMPOP", a[2:]) },
	"BZMPOP":     func(a [][]byte, _ int64) [][]byte { return renamed("ZMPOP", a[2:]) },
	"BLMOVE":     func(a [][]byte, _ int64) [][]byte { return renamed("LMOVE", a[1:len(a)-1]) },
	"BRPOPLPUSH": func(a [][]byte, _ int64) [][]byte { return renamed("RPOPLPUSH", a[1:len(a)-1]) },
}

// point is an argument of a unit as ms since the epoch.
func (u timeUnit) point(arg []byte, now int64) ([]byte, bool) {
	n, ok := ParseInt(arg)
	if !ok {
		return nil, false
	}
	at, ok := u.at(n, now)
	return strconv.AppendInt(nil, at, 10), ok
}

// pointOf replaces EX or PX among the options in [from, to).
func pointOf(args [][]byte, from, to int, now int64) [][]byte {
	for i := from; i+1 < to; i++ {
		for _, u := range []timeUnit{ex, px} {
			if !equalFold(args[i], unitWords[u]) {
				continue
			}
			if at, ok := u.point(args[i+1], now); ok {
				out := slices.Clone(args)
				out[i], out[i+1] = []byte(unitWords[pxat]), at
				return out
			}
		}
	}
	return args
}

func plainSet(args [][]byte, u timeUnit, now int64) [][]byte {
	at, ok := u.point(args[2], now)
	if !ok {
		return args
	}
	return [][]byte{[]byte("SET"), args[1], args[3], []byte(unitWords[pxat]), at}
}

func plainSetAll(args [][]byte, now int64) [][]byte {
	keys, ok := ParseInt(args[1])
	if !ok || keys < 0 || keys > int64(len(args)) {
		return args
	}
	return pointOf(args, 2+2*int(keys), len(args), now)
}

// plainExpire has no conditions: they were met.
func plainExpire(args [][]byte, u timeUnit, now int64) [][]byte {
	at, ok := u.point(args[2], now)
	if !ok {
		return args
	}
	return [][]byte{[]byte("PEXPIREAT"), args[1], at}
}

func plainFields(args [][]byte, u timeUnit, now int64) [][]byte {
	at, ok := u.point(args[2], now)
	if !ok {
		return args
	}
	out := slices.Clone(args)
	out[0], out[2] = []byte("HPEXPIREAT"), at
	return out
}

// fieldsAt is where the options of a command on fields end.
func fieldsAt(args [][]byte) int {
	for i, a := range args {
		if i > 1 && equalFold(a, "FIELDS") {
			return i
		}
	}
	return len(args)
}

func plainRestore(args [][]byte, now int64) [][]byte {
	if payload, converted := rdb.ForRedis(args[3]); converted {
		args = slices.Clone(args)
		args[3] = payload
	}
	ttl, ok := ParseInt(args[2])
	if !ok || ttl == 0 || slices.ContainsFunc(args[4:], func(a []byte) bool { return equalFold(a, "ABSTTL") }) {
		return args
	}
	out := append(slices.Clone(args), []byte("ABSTTL"))
	out[2] = strconv.AppendInt(nil, max(now+ttl, 1), 10) // an overflow is in the past
	return out
}

// unblocked leaves out BLOCK, which stands before STREAMS.
func unblocked(args [][]byte) [][]byte {
	for i := 4; i+1 < len(args) && !equalFold(args[i], "STREAMS"); i++ {
		if equalFold(args[i], "BLOCK") {
			return slices.Delete(slices.Clone(args), i, i+2)
		}
	}
	return args
}

// popped is a pop from the first of some keys that holds something; of a call, they
// stand between its name and its timeout.
func popped(name, side string, args [][]byte) [][]byte {
	keys := args[1 : len(args)-1]
	out := [][]byte{[]byte(name), strconv.AppendInt(nil, int64(len(keys)), 10)}
	return append(append(out, keys...), []byte(side))
}

func renamed(name string, rest [][]byte) [][]byte {
	return append([][]byte{[]byte(name)}, rest...)
}
