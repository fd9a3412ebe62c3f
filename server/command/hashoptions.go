package command

import (
	"math"
	"strconv"

	"github.com/cachedserver/cached/protocol"
)

// fieldOptions are the arguments of HSETEX, HGETEX and the HEXPIRE family. Options may come before
// or after the FIELDS block.
type fieldOptions struct {
	fields [][]byte // for HSETEX, each field is followed by its value
	at     int64    // expiry time in ms since the epoch; 0 if no option sets one

	cond     expireCondition
	nx, xx   bool // the key must be absent, or present
	fnx, fxx bool // all fields must be absent, or present
	keepTTL  bool
	persist  bool

	// tooNew is the call's error before entry version 3. It is empty unless the call has an option after the
	// fields, a repeated condition or a time of 0.
	tooNew protocol.Error
}

// readExpire parses the arguments that follow the time in the HEXPIRE family.
func (f *fieldOptions) readExpire(c *Call) bool {
	o := c.options(3)
	for o.next() {
		var cond expireCondition
		switch {
		case o.is("FIELDS"):
			if f.fields == nil && o.pos+2 >= c.argc() {
				o.fail(ErrFieldsIncomplete)
			}
			f.readFields(&o, 1, ErrNumFields)
		case !cond.read(&o):
			o.fail(errUnknownArgument(o.word()))
		case f.cond == expireCondition{}:
			f.cond = cond
		default:
			f.cond.read(&o)
			f.tooNew = errConditionRepeated
		}
	}
	if f.fields != nil && f.tooNew != "" && len(f.flags()) > 1 {
		o.fail(ErrMultipleConditions)
	}
	return f.finish(&o)
}

// readGetEx parses the arguments of HGETEX.
func (f *fieldOptions) readGetEx(c *Call) bool {
	o := c.options(2)
	for o.next() {
		if o.is("FIELDS") {
			f.readFields(&o, 1, ErrInvalidNumFields)
		} else {
			f.readTTL(&o, "PERSIST", &f.persist, ErrOneLifeOrPersist)
		}
	}
	return f.finish(&o)
}

// readSetEx parses the arguments of HSETEX.
func (f *fieldOptions) readSetEx(c *Call) bool {
	o := c.options(2)
	for o.next() {
		switch {
		case o.is("FIELDS"):
			f.readFields(&o, 2, ErrInvalidNumFields)
		case isKeyCondition(o.word()):
			f.nx, f.xx = f.nx || o.is("NX"), f.xx || o.is("XX")
			if f.nx && f.xx {
				o.fail(ErrSyntax)
			}
		case o.is("FNX"), o.is("FXX"):
			if f.fnx || f.fxx {
				o.fail(ErrOneFieldCondition)
			}
			f.fnx, f.fxx = o.is("FNX"), o.is("FXX")
		default:
			f.readTTL(&o, "KEEPTTL", &f.keepTTL, ErrOneLifeOrKeep)
		}
	}
	return f.finish(&o)
}

// readFields parses a FIELDS block in which each field has width arguments.
func (f *fieldOptions) readFields(o *options, width int64, badCount protocol.Error) {
	if f.fields != nil {
		o.fail(ErrFieldsRepeated)
		return
	}
	if !o.more() {
		o.fail(o.c.errArity())
		return
	}
	n, ok := ParseInt(o.arg())
	rest := o.c.Args[o.pos+1:]
	switch {
	case !ok || n < 1 || n > math.MaxInt32:
		o.fail(badCount)
	case n*width > int64(len(rest)):
		o.fail(ErrTooFewFields)
	default:
		f.fields = rest[:n*width]
		o.pos += len(f.fields)
		if o.more() {
			f.tooNew = errOptionAfterFields
		}
	}
}

// readTTL parses EX, PX, EXAT, PXAT or the command's alternative to them, which sets *chosen.
func (f *fieldOptions) readTTL(o *options, alternative string, chosen *bool, conflict protocol.Error) {
	switch {
	case !o.isLife() && !o.is(alternative):
		o.fail(errUnknownArgument(o.word()))
	case f.at != 0 || *chosen:
		o.fail(conflict)
	case o.is(alternative):
		*chosen = true
	case !o.more():
		o.fail(ErrExpireMissing)
	default:
		var e expiry
		e.read(o)
		at, err := o.c.fieldTime(e.unit, e.pos)
		o.fail(err)
		f.at = max(at, 1)
		if string(e.arg) == "0" {
			f.tooNew = errZeroFieldExpiry
		}
	}
}

// finish reports whether the arguments are valid. If not, it replies with the error.
func (f *fieldOptions) finish(o *options) bool {
	switch {
	case f.fields == nil:
		o.fail(ErrNoFields)
	case f.tooNew != "" && o.c.DB.Version() < 3: // not follows, because record uses the syntax of version 2
		o.fail(f.tooNew)
	}
	return !o.failed()
}

// flags returns the given options that take no argument, except for HSETEX's NX and XX.
func (f *fieldOptions) flags() (words [][]byte) {
	for _, flag := range []struct {
		given bool
		word  string
	}{
		{f.cond.nx, "NX"}, {f.cond.xx, "XX"}, {f.cond.gt, "GT"}, {f.cond.lt, "LT"},
		{f.fnx, "FNX"}, {f.fxx, "FXX"}, {f.keepTTL, "KEEPTTL"}, {f.persist, "PERSIST"},
	} {
		if flag.given {
			words = append(words, []byte(flag.word))
		}
	}
	return words
}

// record rewrites the call for logs and replicas if older servers would reject its syntax. The call
// has fixed arguments before its options, and width arguments per field.
func (f *fieldOptions) record(c *Call, fixed, width int) {
	if !c.Kept || f.tooNew == "" && !f.nx && !f.xx {
		return
	}
	args := append(c.KeptArgs()[:fixed:fixed], f.flags()...)
	if f.at != 0 {
		args = append(args, []byte("PXAT"), strconv.AppendInt(nil, f.at, 10))
	}
	args = append(args, []byte("FIELDS"), strconv.AppendInt(nil, int64(len(f.fields)/width), 10))
	c.Instead = append(args, f.fields...)
}
