package chaos

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/anishathalye/porcupine"
)

// registers is the sequential truth about one key: "" is absent.
var registers = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		s, c := state.(string), input.(call)
		out, next := c.step(s)
		if c.Kind == "exec" && c.Out == "aborted" { // guards may break for no reason
			return true, s
		}
		return c.Out == "?" || c.Out == out, next
	},
	DescribeOperation: func(input, output any) string {
		c := input.(call)
		return fmt.Sprintf("%s %s %s -> %s (client %d, node %d)", c.Kind, c.Arg, c.Arg2, c.Out, c.Client, c.Node)
	},
}

// step is what a call answers in a state, and what it leaves.
func (c call) step(s string) (out, next string) {
	switch c.Kind {
	case "get":
		return s, s
	case "set":
		return "OK", c.Arg
	case "getset":
		return s, c.Arg
	case "del":
		if s == "" {
			return "0", ""
		}
		return "1", ""
	case "incr":
		n, _ := strconv.Atoi(s)
		return strconv.Itoa(n + 1), strconv.Itoa(n + 1)
	case "cas": // by a script
		if s == c.Arg {
			return "1", c.Arg2
		}
		return "0", s
	case "exec": // by WATCH: it ran, so the value was what was read
		if s == c.Arg {
			return "OK", c.Arg2
		}
		return "impossible", s
	}
	return "impossible", s
}

const casScript = `local v = redis.call('get', KEYS[1]) if (v or '') == ARGV[1] then redis.call('set', KEYS[1], ARGV[2]) return 1 end return 0`

// registerKey is one of a few keys that are in use for a while.
func registerKey(age time.Duration, rnd *rand.Rand) string {
	era := int(age / (1500 * time.Millisecond))
	if rnd.IntN(12) == 0 {
		era = rnd.IntN(era + 1)
	}
	return fmt.Sprintf("reg:%d:%d", era, rnd.IntN(6))
}

// register does one thing with a register.
func (w *worker) register() {
	c := call{Client: w.id, Key: registerKey(w.notes.now(), w.rnd)}
	value := strconv.Itoa(w.id*1_000_000 + w.seq*100) // a number, and another's only by INCR
	w.seq++
	switch w.rnd.IntN(12) {
	case 0, 1, 2, 3:
		c.Kind = "get"
		w.plain(c, "GET", c.Key)
	case 4, 5:
		c.Kind, c.Arg = "set", value
		w.plain(c, "SET", c.Key, value)
	case 6:
		c.Kind, c.Arg = "getset", value
		w.plain(c, "GETSET", c.Key, value)
	case 7, 8:
		c.Kind = "incr"
		w.plain(c, "INCR", c.Key)
	case 9:
		if w.rnd.IntN(3) == 0 {
			c.Kind = "del"
			w.plain(c, "DEL", c.Key)
		}
	case 10:
		c.Kind, c.Arg, c.Arg2 = "cas", w.last[c.Key], value
		w.plain(c, "EVAL", casScript, "1", c.Key, c.Arg, c.Arg2)
	case 11:
		w.watched(c, value)
	}
}

// plain is a call of one command.
func (w *worker) plain(c call, words ...string) {
	c.Begun = w.notes.now()
	r, o := w.do(words...)
	c.Out, c.Node = text(r), w.node
	w.notes.call(c, o)
	if o == done && c.Kind != "cas" {
		w.last[c.Key] = c.Out
		if c.Kind == "set" || c.Kind == "getset" {
			w.last[c.Key] = c.Arg
		}
	}
}

// watched is a CAS by WATCH, GET, MULTI and EXEC.
func (w *worker) watched(c call, value string) {
	if _, o := w.do("WATCH", c.Key); o != done {
		w.here("UNWATCH")
		return
	}
	c.Node = w.node
	read := c
	read.Kind, read.Begun = "get", w.notes.now()
	r, o := w.here("GET", c.Key)
	read.Out = text(r)
	w.notes.call(read, o)
	if o != done {
		w.here("UNWATCH")
		return
	}
	if _, o := w.here("MULTI"); o != done {
		return
	}
	if _, o := w.here("SET", c.Key, value); o != done {
		w.drop() // the transaction is spoilt
		return
	}
	c.Kind, c.Arg, c.Arg2, c.Begun = "exec", read.Out, value, w.notes.now()
	r, o = w.here("EXEC")
	switch {
	case o == done && len(r.Elems) == 1:
		c.Out = text(r.Elems[0])
	case o == done:
		c.Out = "aborted"
	}
	w.notes.call(c, o)
}

// checkRegisters looks at each key alone.
func (n *notes) checkRegisters() (faults []string) {
	byKey := map[string][]porcupine.Operation{}
	for _, c := range n.calls {
		end := int64(c.End)
		if c.End == never {
			end = math.MaxInt64
		}
		byKey[c.Key] = append(byKey[c.Key], porcupine.Operation{ClientId: c.Client, Input: c, Output: c.Out, Call: int64(c.Begun), Return: end})
	}
	for key, history := range byKey {
		switch porcupine.CheckOperationsTimeout(registers, history, 20*time.Second) {
		case porcupine.Illegal:
			faults = append(faults, fmt.Sprintf("%s is not linearizable", key))
		case porcupine.Unknown:
			faults = append(faults, fmt.Sprintf("%s: %d calls could not be judged in time", key, len(history)))
		}
	}
	return faults
}
