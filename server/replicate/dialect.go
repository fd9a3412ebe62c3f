package replicate

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// ErrUnread is of a command that has no equal here. A replica without it is no copy any more.
var ErrUnread = errors.New("unsupported command or option")

// Translate puts a command that masters send since Redis 7.4 and Valkey 9.0 into such as they sent
// before. Sent is what had an effect, so conditions have held. None: there is nothing to do here.
//
//	SET ... IFEQ, IFNE, IFDEQ, IFDNE   SET
//	MSETEX                             SET, for each key
//	DELEX, DELIFEQ                     DEL
//	XADD, XTRIM ... = threshold LIMIT  the same without LIMIT, which Redis leaves there though it tells the
//	                                   length that came of it
//	XADD ... IDMP, IDMPAUTO            XADD; none if the ID is *, for the entry was there already
//	XCFGSET, XIDMPRECORD               none: they are about adding entries once
//
// changed is false for all others, which stand as they are.
func Translate(args [][]byte) (out [][][]byte, changed bool, err error) {
	t := translation{args: args, words: args[1:]}
	switch string(upper(args[0])) {
	case "SET":
		if len(args) < 5 || !slices.ContainsFunc(args[3:], conditional) {
			return nil, false, nil
		}
		t.set()
	case "MSETEX":
		t.setAll()
	case "DELEX", "DELIFEQ":
		t.add("DEL", t.take(1)...)
	case "XADD":
		if len(args) < 3 || len(args[2]) > 0 && '0' <= args[2][0] && args[2][0] <= '9' {
			return nil, false, nil // the ID comes first
		}
		t.xadd()
	case "XTRIM":
		t.xtrim()
	case "XCFGSET", "XIDMPRECORD":
	default:
		return nil, false, nil
	}
	if t.bad {
		return nil, false, fmt.Errorf("%w: %s", ErrUnread, named(args))
	}
	return t.out, true, nil
}

// translation reads a command word by word.
type translation struct {
	args, words [][]byte // all, and those not yet read
	out         [][][]byte
	bad         bool // it has something that has no equal
}

func (t *translation) add(name string, words ...[]byte) {
	t.out = append(t.out, append([][]byte{[]byte(name)}, words...))
}

// take reads n words, copied as a slice of their own.
func (t *translation) take(n int) [][]byte {
	if n < 0 || n > len(t.words) {
		t.bad = true
		return nil
	}
	taken := append([][]byte(nil), t.words[:n]...)
	t.words = t.words[n:]
	return taken
}

func (t *translation) number() int {
	w := t.take(1)
	if t.bad {
		return 0
	}
	n, err := strconv.Atoi(string(w[0]))
	t.bad = t.bad || err != nil || n < 0
	return n
}

// word reads the next word if it is one of these.
func (t *translation) word(any ...string) bool {
	if len(t.words) == 0 {
		return false
	}
	next := string(upper(t.words[0]))
	for _, w := range any {
		if w == next {
			t.words = t.words[1:]
			return true
		}
	}
	return false
}

// conditional tells whether an option of SET asks what the value was.
func conditional(option []byte) bool {
	switch string(upper(option)) {
	case "IFEQ", "IFNE", "IFDEQ", "IFDNE":
		return true
	}
	return false
}

func (t *translation) set() {
	kept := t.take(2)
	for len(t.words) > 0 && !t.bad {
		switch {
		case conditional(t.words[0]):
			t.take(2)
		case t.word("GET"):
		default:
			kept = append(kept, t.take(1)...)
		}
	}
	t.add("SET", kept...)
}

func (t *translation) setAll() {
	pairs := t.take(2 * min(t.number(), len(t.words)))
	var options [][]byte
	for len(t.words) > 0 && !t.bad {
		if !t.word("NX", "XX") {
			options = append(options, t.take(1)...)
		}
	}
	for i := 0; i+1 < len(pairs); i += 2 {
		t.add("SET", append(pairs[i:i+2:i+2], options...)...)
	}
}

func (t *translation) xadd() {
	kept, once := t.take(1), false
	for !t.bad {
		switch {
		case t.word("IDMP"):
			once = true
			t.take(2)
		case t.word("IDMPAUTO"):
			once = true
			t.take(1)
		case t.word("NOMKSTREAM", "KEEPREF", "DELREF", "ACKED"):
			kept = append(kept, t.last())
		case t.word("MAXLEN", "MINID"):
			kept = append(kept, t.threshold()...)
		case len(t.words) > 0 && once && string(t.words[0]) == "*":
			return
		default:
			t.add("XADD", append(kept, t.words...)...)
			return
		}
	}
}

func (t *translation) xtrim() {
	kept := t.take(1)
	for len(t.words) > 0 && !t.bad {
		if t.word("MAXLEN", "MINID") {
			kept = append(kept, t.threshold()...)
		} else {
			kept = append(kept, t.take(1)...)
		}
	}
	t.add("XTRIM", kept...)
}

// last is the word that was read last.
func (t *translation) last() []byte { return t.args[len(t.args)-len(t.words)-1] }

// threshold reads what stands behind MAXLEN or MINID, and LIMIT, which may be a few words later. It
// returns all but a LIMIT that counts for nothing.
func (t *translation) threshold() (kept [][]byte) {
	kept = append(kept, t.last())
	approx := t.word("~")
	if approx || t.word("=") {
		kept = append(kept, t.last())
	}
	kept = append(kept, t.take(1)...)
	if t.word("KEEPREF", "DELREF", "ACKED") {
		kept = append(kept, t.last())
	}
	if t.word("LIMIT") {
		if limit := t.take(1); approx {
			kept = append(append(kept, []byte("LIMIT")), limit...)
		}
	}
	return kept
}
