package rdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"

	"github.com/cachedserver/cached/internal/errtext"
)

// Limits bound what is read.
type Limits struct {
	String int // longest string in bytes; 0: DefaultString
	// Carried: what carries the file has a sum of its own, so the file's is not computed.
	Carried bool
}

func (l Limits) string() int {
	if l.String <= 0 {
		return DefaultString
	}
	return l.String
}

// Entry is one key of a file, its value still to be read; or, with Kind Note, what
// the file says beside its keys.
type Entry struct {
	DB       int
	Key      []byte // good until the next Next
	Type     Type
	ExpireAt int64 // ms, 0 never
	Idle     int64 // seconds; -1: not told
	Freq     int   // -1: not told

	// Function is the code of a library of functions; then the rest is empty.
	Function []byte

	Lease []byte // the value.Lease of a string of the read-through family; nil: it has none
}

// Reader reads one file.
type Reader struct {
	Aside Aside // to be set before the first Next

	in      input
	packed  *counter // what a compressed file is read through; nil: it is none
	entry   Entry
	capture capture
	pending bool // the value of entry is not read yet
	db      int
	aux     map[string]string
	modules []string
	left    LeftOut
}

// NewReader reads the header of a file.
func NewReader(r io.Reader, lim Limits) (*Reader, error) {
	rd := &Reader{in: input{limit: lim.string(), sums: !lim.Carried}, aux: map[string]string{}}
	if err := rd.open(r); err != nil {
		return nil, err
	}
	begin, err := rd.in.r.Peek(len("REDIS0010"))
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	head := rd.in.take(len("REDIS0010"))
	if err := rd.in.err; err != nil && !errors.Is(err, io.ErrUnexpectedEOF) { // it is more than too short
		return nil, err
	}
	number, ofRedis := bytes.CutPrefix(head, []byte("REDIS"))
	number, isValkey := bytes.CutPrefix(number, []byte("VALKEY"))
	if rd.in.err != nil || !ofRedis && !isValkey {
		return nil, instead(begin)
	}
	v, err := strconv.Atoi(string(number))
	if err != nil || v < 1 || ofValkey(v) != isValkey && v <= newestValkey {
		return nil, fmt.Errorf("invalid format version in the RDB header %q", head)
	}
	if !readable(v) {
		product, last := "Redis", newest
		if isValkey {
			product, last = "Valkey", newestValkey
		}
		return nil, errtext.Reword(ErrVersion, "the file uses %s RDB version %d, but cached supports only versions up to %d", product, v, last)
	}
	rd.in.version = v
	return rd, nil
}

// instead says what a file is that is no snapshot, by its first bytes.
func instead(begin []byte) error {
	switch {
	case len(begin) == 0:
		return errors.New("the file is empty")
	case bytes.HasPrefix(begin, []byte{0x1f, 0x8b}), bytes.HasPrefix(begin, []byte{0x28, 0xb5, 0x2f, 0xfd}), bytes.HasPrefix(begin, []byte("PK\x03\x04")):
		return unsupported("the file is compressed. Decompress it first")
	case begin[0] == '*':
		return unsupported("this is an append-only file, not an RDB file. Put it in the data directory as appendonly.aof and start with appendonly yes")
	}
	return errors.New("not an RDB file (it does not begin with REDIS or VALKEY)")
}

// unsupported returns an error for a file that is in the wrong format but not damaged. The text must
// include the fix. The error matches errors.ErrUnsupported, so that callers add no advice of their own.
func unsupported(text string) error {
	return errtext.Classify(errors.ErrUnsupported, errors.New(text))
}

// Begins tells whether a file that begins with these bytes, at least five, is for a Reader.
func Begins(head []byte) bool {
	for _, magic := range []string{"REDIS", "VALKE", compressedMagic} {
		if bytes.HasPrefix(head, []byte(magic)) {
			return true
		}
	}
	return false
}

// Version is the version that the file tells.
func (r *Reader) Version() int { return r.in.version }

// Offset is how many bytes of the file have been read.
func (r *Reader) Offset() int64 {
	if r.packed != nil {
		return r.packed.read
	}
	return r.in.read
}

// Aux returns a note of the file's writer, such as "redis-ver" or "ctime".
func (r *Reader) Aux(name string) string { return r.aux[name] }

// Modules names what modules have put into the file beside keys, which was passed
// over.
func (r *Reader) Modules() []string { return r.modules }

// Next returns the next key or function; io.EOF at the end of a file that is whole.
func (r *Reader) Next() (*Entry, error) {
	if r.pending {
		r.Skip()
	}
	r.entry = Entry{Key: r.entry.Key[:0], Idle: -1, Freq: -1}
	r.in.active = nil
	for r.in.err == nil {
		op := r.in.byte()
		if r.in.err != nil {
			break
		}
		if op == opEOF {
			return nil, r.finish()
		}
		if op < opNoEvict {
			return r.key(typeIn(r.in.version, op))
		}
		if done := r.operation(op); done {
			return &r.entry, r.in.err
		}
	}
	return nil, r.in.err
}

func (r *Reader) key(t Type) (*Entry, error) {
	e := &r.entry
	e.Type, e.DB = t, r.db
	e.Key = r.in.string(e.Key)
	e.Type = r.in.typeOfModule(t)
	r.pending = r.in.err == nil
	return e, r.in.err
}

// operation reads what stands between keys. done: it is an entry of its own.
func (r *Reader) operation(op byte) (done bool) {
	in := &r.in
	switch op {
	case opExpireSec:
		r.entry.ExpireAt = in.seconds() * 1000
	case opExpireMs:
		r.entry.ExpireAt = in.millis()
	case opFreq:
		r.entry.Freq = int(in.byte())
	case opIdle:
		r.entry.Idle = int64(in.length())
	case opSelect:
		r.db = int(min(in.length(), 1<<31))
	case opResize:
		in.length()
		in.length()
	case opAux:
		r.note()
	case opModuleAux:
		r.moduleAux()
	case opSlotInfo:
		in.length()
		in.length()
		in.length()
	case opNoEvict: // eviction is each node's own affair
	case opTemplate, opKeyMeta:
		if ofValkey(in.version) {
			r.valkeyOperation(op)
		} else if op == opTemplate {
			in.template()
		} else {
			in.keyMeta()
		}
	case opFunction:
		r.entry.Function = in.string(nil)
		return true
	default:
		in.fail(fmt.Errorf("%w: unknown opcode %d", ErrFormat, op))
	}
	return false
}

// errUpdate is of a full sync by which Valkey sends writes among the keys. It does so to nodes
// of its own release only.
var errUpdate = unsupported("the file is a Valkey 9.2 replication stream, not a plain snapshot. On the Valkey server, create the file with SAVE")

// valkeyOperation reads those whose numbers mean something else in files of Redis.
func (r *Reader) valkeyOperation(op byte) {
	in := &r.in
	if op == opTemplate {
		in.fail(errUpdate)
		return
	}
	in.string(nil) // which slots were being imported, by what job: their keys follow, or come again
	for n := in.count(); n > 0 && in.err == nil; n-- {
		in.length()
		in.length()
	}
}

// keyMeta passes over what modules note about a key.
func (in *input) keyMeta() {
	for n := in.count(); n > 0 && in.err == nil; n-- {
		in.take(4)
		in.moduleParts()
	}
}

// maxAux bounds what notes may keep.
const maxAux = 64

func (r *Reader) note() {
	name, text := r.in.string(nil), r.in.string(nil)
	if r.aside(string(name), text) {
		return
	}
	if len(r.aux) < maxAux && len(name) < 1<<10 && len(text) < 1<<10 {
		r.aux[string(name)] = string(text)
	}
}

func (r *Reader) moduleAux() {
	id := r.in.length()
	r.in.length() // opcode of a number
	r.in.length() // when the module wants it
	r.in.moduleParts()
	if len(r.modules) < maxAux {
		r.modules = append(r.modules, moduleName(id))
	}
}

// moduleName is the name that a module's ID of 64 bits spells: nine characters of
// six bits, and a version.
func moduleName(id uint64) string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	var name [9]byte
	id >>= 10
	for i := 8; i >= 0; i-- {
		name[i] = letters[id&63]
		id >>= 6
	}
	return string(name[:])
}

// finish checks the sum at the end; there is none before version 5, and one of 0
// was not computed.
func (r *Reader) finish() error {
	if r.in.version >= 5 {
		sum, known := r.in.crc.sum(), r.in.sums
		r.in.sums = false
		if told := binary.LittleEndian.Uint64(r.in.take(8)); r.in.err == nil && known && told != 0 && told != sum {
			r.in.fail(ErrChecksum)
		}
	}
	r.end()
	if r.in.err == nil {
		r.in.err = io.EOF
	}
	return r.in.err
}

// Value reads the value of the entry that Next returned into a sink. When the sink
// refuses, the rest of the file cannot be read.
func (r *Reader) Value(sink Sink) error {
	r.pending = false
	err := r.in.value(r.entry.Type, sink)
	if err == ErrEmpty {
		r.in.err = nil // the bytes were whole
	}
	return err
}

// Skip passes over the value.
func (r *Reader) Skip() error {
	r.pending = false
	err := r.in.value(r.entry.Type, nil)
	if err == ErrEmpty {
		r.in.err, err = nil, nil
	}
	return err
}

// Raw appends the value with its type and a footer: what RESTORE takes, by whoever knows
// files of the same version.
func (r *Reader) Raw(dst []byte) ([]byte, error) {
	dst = append(dst, r.entry.Type.number())
	r.in.tee, r.in.teeEnd = &dst, math.MaxInt64
	err := r.Skip()
	r.in.tee = nil
	return Seal(dst, uint16(max(r.in.version, 6))), err
}

// Kind is the kind of a type; ok is false for what cached cannot hold.
func (t Type) Kind() (k Kind, ok bool) {
	f := &forms[t]
	return f.kind, f.read != nil && f.lacks == ""
}
