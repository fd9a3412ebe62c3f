package command

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
	"github.com/cespare/xxhash/v2"
)

var hllCommands = []Command{
	{
		Name: "PFADD", Group: "hyperloglog", Since: "2.8.9", Complexity: "O(1) for each element",
		Syntax:  "key [element ...]",
		Summary: "Records elements in a HyperLogLog, creating it if needed.",
		Flags:   Write | DenyOOM | Fast, Keys: key(RW | Insert), Run: pfadd,
	},
	{
		Name: "PFCOUNT", Group: "hyperloglog", Since: "2.8.9", Complexity: "O(N) where N is the number of keys given; O(1) for a single key whose count is already cached",
		Syntax:  "key [key ...]",
		Summary: "Estimates the number of distinct elements across the given HyperLogLogs.",
		Flags:   Read | MayReplicate, Run: pfcount,
		Keys: noted(keys(RW|Access), "The key has the RW flag because the command may cache its result in the HyperLogLog"),
	},
	{
		Name: "PFDEBUG", Group: "hyperloglog", Since: "2.8.9", Complexity: "O(1)",
		Syntax:  "subcommand key",
		Summary: "Shows the internal state of a HyperLogLog.",
		Flags:   Write | DenyOOM | Admin, Keys: keyAt(2, RW|Access), Run: pfdebug,
	},
	{
		Name: "PFMERGE", Group: "hyperloglog", Since: "2.8.9", Complexity: "O(N) where N is the number of keys given",
		Syntax:  "destkey:key [sourcekey:key ...]",
		Summary: "Stores the union of HyperLogLogs in the destination key.",
		Flags:   Write | DenyOOM, Run: pfmerge,
		Keys: []KeySpec{
			{Flags: RW | Access | Insert, Index: 1, Step: 1},
			{Flags: RO | Access, Index: 2, Last: -1, Step: 1},
		},
	},
	{
		Name: "PFSELFTEST", Group: "hyperloglog", Since: "2.8.9", Complexity: "O(1)",
		Summary: "Runs a self-test of the HyperLogLog implementation.",
		Flags:   Admin | Unbounded, Run: pfselftest,
	},
}

func pfadd(c *Call) {
	key := c.Args[1]
	v, found, ok := c.findString(key)
	if !ok {
		return
	}
	var h value.HLL
	if !found {
		h = value.NewHLL()
	} else if h, ok = c.asHLL(v); !ok {
		return
	}
	if h.Dense() {
		c.truth(c.addDense(key, v, h))
		return
	}
	h, raised, err := addElements(append(c.scratch[:0], h...), c.Args[2:], c.settings().SparseHLL)
	if err != nil {
		c.Out.Error(ErrCorruptHLL)
		return
	}
	if raised || !found {
		c.storeHLL(key, h)
	}
	if h.Dense() {
		c.scratch = nil
	} else {
		c.scratch = h[:0]
	}
	c.truth(raised || !found)
}

func addElements(h value.HLL, elements [][]byte, sparseMax int) (_ value.HLL, raised bool, err error) {
	for _, element := range elements {
		var more bool
		if h, more, err = h.Add(element, sparseMax); err != nil {
			return nil, false, err
		}
		raised = raised || more
	}
	return h, raised, nil
}

// addDense counts the elements in h, the dense HyperLogLog in v, where it lies. Most elements raise no register,
// and then a plain string needs no edit.
func (c *Call) addDense(key []byte, v store.Value, h value.HLL) (raised bool) {
	elements := c.Args[2:]
	for len(elements) > 0 && h.Counts(elements[0]) {
		elements = elements[1:]
	}
	if len(elements) == 0 && v.IsRawString() {
		return false
	}
	_, raised, _ = addElements(c.DB.Edit(key, len(h)), elements, 0)
	if raised {
		c.Notify(NotifyString, "pfadd", key)
	}
	return raised
}

// storeHLL writes back what a command has changed.
func (c *Call) storeHLL(key []byte, h value.HLL) {
	h.Invalidate()
	c.creates(key)
	copy(c.DB.Edit(key, len(h)), h)
	c.Notify(NotifyString, "pfadd", key)
}

func pfcount(c *Call) {
	if c.argc() > 2 {
		c.countUnion()
		return
	}
	v, found, ok := c.readString(c.Args[1])
	if !ok {
		return
	}
	if !found {
		c.Out.Int(0)
		return
	}
	h, ok := c.asHLL(v)
	if !ok {
		return
	}
	n, known := h.Cached()
	if !known {
		n, ok = c.counted.count(h)
	}
	if !ok {
		c.Out.Error(ErrCorruptHLL)
		return
	}
	c.Out.Int(int64(n))
}

// counted remembers what the last HyperLogLogs counted, each by a hash of its bytes:
// hashing one takes 1 us, counting it 15. Redis writes the count into the key, but
// here a read changes nothing.
type counted [8]struct{ sum, n uint64 }

func (m *counted) count(h value.HLL) (n uint64, ok bool) {
	sum := xxhash.Sum64(h)
	known := &m[sum%uint64(len(m))]
	if known.sum != sum {
		var regs value.Registers
		if regs.Merge(h) != nil {
			return 0, false
		}
		known.sum, known.n = sum, regs.Count()
	}
	return known.n, true
}

func (c *Call) countUnion() {
	var regs value.Registers
	for _, key := range c.Args[1:] {
		if _, ok := c.mergeHLL(&regs, key); !ok {
			return
		}
	}
	c.Out.Int(int64(regs.Count()))
}

// mergeHLL adds what is counted at a key. Not ok: the error is replied.
func (c *Call) mergeHLL(regs *value.Registers, key []byte) (dense, ok bool) {
	v, found, ok := c.readString(key)
	if !ok || !found {
		return false, ok
	}
	h, ok := c.asHLL(v)
	if !ok {
		return false, false
	}
	if regs.Merge(h) != nil {
		c.Out.Error(ErrCorruptHLL)
		return false, false
	}
	return h.Dense(), true
}

func pfmerge(c *Call) {
	var regs value.Registers
	anyDense := false
	for _, key := range c.Args[1:] {
		dense, ok := c.mergeHLL(&regs, key)
		if !ok {
			return
		}
		anyDense = anyDense || dense
	}
	key := c.Args[1]
	v, found, ok := c.findString(key)
	if !ok {
		return
	}
	h := value.NewHLL()
	if found {
		h = v.Bytes() // regs include it, so it is valid
	}
	if h.Dense() {
		regs.Overwrite(c.DB.Edit(key, len(h)))
		c.Notify(NotifyString, "pfadd", key)
		c.Out.OK()
		return
	}
	var err error
	if !anyDense {
		h, err = regs.Store(slices.Clone(h), c.settings().SparseHLL)
	} else if h, err = h.MakeDense(); err == nil {
		regs.Overwrite(h)
	}
	if err != nil {
		c.Out.Error(ErrCorruptHLL)
		return
	}
	c.storeHLL(key, h)
	c.Out.OK()
}

// findHLL returns a copy of the HyperLogLog at key for changing it. Not ok: the
// error is replied.
func (c *Call) findHLL(key []byte) (h value.HLL, found, ok bool) {
	v, found, ok := c.findString(key)
	if !ok || !found {
		return nil, false, ok
	}
	h, ok = c.asHLL(v)
	return append(value.HLL(nil), h...), true, ok
}

// asHLL says whether a string is a HyperLogLog; if not, the error is replied.
func (c *Call) asHLL(v store.Value) (value.HLL, bool) {
	b := v.Bytes()
	if value.CheckHLL(b) != nil {
		c.Out.Error(ErrNotHLL)
		return nil, false
	}
	return value.HLL(b), true
}

func pfdebug(c *Call) {
	key := c.Args[2]
	h, found, ok := c.findHLL(key)
	if !ok {
		return
	}
	if !found {
		c.Out.Error(ErrNoHLL)
		return
	}
	switch word := c.Args[1]; {
	case equalFold(word, "GETREG"):
		c.replyRegisters(key, h)
	case equalFold(word, "DECODE"):
		if h.Dense() {
			c.Out.Error(ErrNotSparse)
			return
		}
		c.Out.BulkString(h.Runs())
	case equalFold(word, "ENCODING"):
		c.Out.Simple(h.Encoding())
	case equalFold(word, "TODENSE"):
		was := h.Dense()
		if _, ok := c.makeDense(key, h); ok {
			c.truth(!was)
		}
	default:
		c.Out.Error(errPFDebug(word))
	}
}

// replyRegisters replies all registers; as in Redis, the form becomes dense.
func (c *Call) replyRegisters(key []byte, h value.HLL) {
	h, ok := c.makeDense(key, h)
	if !ok {
		return
	}
	var regs value.Registers
	if regs.Merge(h) != nil {
		c.Out.Error(ErrCorruptHLL)
		return
	}
	c.Out.Array(len(regs))
	for _, r := range regs {
		c.Out.Int(int64(r))
	}
}

func (c *Call) makeDense(key []byte, h value.HLL) (value.HLL, bool) {
	if h.Dense() {
		return h, true
	}
	h, err := h.MakeDense()
	if err != nil {
		c.Out.Error(ErrCorruptHLL)
		return nil, false
	}
	copy(c.DB.Edit(key, len(h)), h)
	c.Changes++
	return h, true
}

func pfselftest(c *Call) {
	if err := selfTestHLL(&c.Rand); err != nil {
		c.Out.Error(protocol.Errorf("TESTFAILED %v", err))
		return
	}
	c.Out.OK()
}

// selfTestHLL counts random elements in the sparse and in the dense form: both must
// agree, and be near the truth.
func selfTestHLL(r *Rand) error {
	const standardError = 1.04 / 128
	sparse := value.NewHLL()
	dense, err := value.NewHLL().MakeDense()
	if err != nil {
		return err
	}
	seed, next := r.Uint64(), 1
	for i := 1; i <= 100_000; i++ {
		var element [8]byte
		binary.LittleEndian.PutUint64(element[:], seed^uint64(i))
		sparse, _, _ = sparse.Add(element[:], 3000)
		dense, _, _ = dense.Add(element[:], 0)
		if i != next {
			continue
		}
		next *= 10
		var a, b value.Registers
		if err := errors.Join(a.Merge(sparse), b.Merge(dense)); err != nil {
			return err
		}
		if a != b {
			return errors.New("the sparse and dense HyperLogLog encodings disagree")
		}
		if off := math.Abs(float64(a.Count()) - float64(i)); off > math.Ceil(standardError*6*float64(i)) {
			return errors.New("the HyperLogLog cardinality estimate is outside the allowed error margin")
		}
	}
	return nil
}
