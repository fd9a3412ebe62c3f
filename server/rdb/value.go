package rdb

import (
	"math"
	"strconv"

	"github.com/cachedserver/cached/internal/errtext"
)

// form is how a type's values are read.
type form struct {
	kind  Kind
	read  func(v *values)
	lacks string // what to call the type, if cached has none like it; then read passes over it
}

// forms are the types that can be read. The others have no read function.
var forms = [256]form{
	typeString:       {kind: String, read: (*values).str},
	typeList:         {kind: List, read: (*values).elements},
	typeSet:          {kind: Set, read: (*values).elements},
	typeZSetText:     {kind: ZSet, read: func(v *values) { v.members((*input).text) }},
	typeZSet:         {kind: ZSet, read: func(v *values) { v.members((*input).score) }},
	typeHash:         {kind: Hash, read: (*values).fields},
	typeZipmap:       {kind: Hash, read: func(v *values) { v.pairs(zipmap) }},
	typeListZiplist:  {kind: List, read: func(v *values) { v.single(ziplist) }},
	typeIntSet:       {kind: Set, read: func(v *values) { v.single(intset) }},
	typeZSetZiplist:  {kind: ZSet, read: func(v *values) { v.scored(ziplist) }},
	typeHashZiplist:  {kind: Hash, read: func(v *values) { v.pairs(ziplist) }},
	typeQuicklist:    {kind: List, read: (*values).quicklist},
	typeHashPack:     {kind: Hash, read: func(v *values) { v.pairs(listpack) }},
	typeZSetPack:     {kind: ZSet, read: func(v *values) { v.scored(listpack) }},
	typeQuicklist2:   {kind: List, read: (*values).quicklist2},
	typeSetPack:      {kind: Set, read: func(v *values) { v.single(listpack) }},
	typeHashFields:   {kind: Hash, read: (*values).timedFields},
	typeHashFieldsLP: {kind: Hash, read: (*values).timedPack},
	typeValkeyFields: {kind: Hash, read: (*values).valkeyFields},
	typeStream1:      {kind: Stream, read: func(v *values) { v.stream(1) }},
	typeStream2:      {kind: Stream, read: func(v *values) { v.stream(2) }},
	typeStream3:      {kind: Stream, read: func(v *values) { v.stream(3) }},
	typeStream4:      {kind: Stream, read: func(v *values) { v.stream(4) }},
	typeStream5:      {kind: Stream, read: func(v *values) { v.stream(5) }},

	typeTemplatePack:    {kind: Hash, read: func(v *values) { v.templatePack(v.ownTemplate()) }},
	typeTemplatePackRef: {kind: Hash, read: func(v *values) { v.templatePack(nil) }},
	typeTemplate:        {kind: Hash, read: func(v *values) { v.templated(v.ownTemplate()) }},
	typeTemplateRef:     {kind: Hash, read: func(v *values) { v.templated(v.templates[v.length()]) }},

	typeJSON:         {kind: JSON, read: (*values).json},
	typeBloom:        {kind: Bloom, read: (*values).bloom},
	typeModule2:      {lacks: "module", read: (*values).skipModule},
	typeArray:        {lacks: "array", read: (*values).skipArray},
	typeBitmap:       {lacks: "compressed bitmap", read: func(v *values) { v.length(); v.skipString() }},
	typeSetMembers:   {lacks: "set with expiring members", read: (*values).skipTimedMembers},
	typeSetMembersLP: {lacks: "set with expiring members", read: func(v *values) { v.uint64(); v.skipString() }},
	typeLimiter:      {lacks: "rate limiter", read: func(v *values) { v.length() }},
	typePathHash:     {lacks: "path hash", read: (*values).skipPathHash},
}

// values reads one value after the other into sinks.
type values struct {
	*input
	sink    Sink
	kind    Kind
	a, b, c []byte // strings at hand; their room is used again
	seen    int    // elements handed over
	module  uint64 // ID of the module whose value was passed over
}

// next begins with another value.
func (v *values) next(in *input, sink Sink, kind Kind) {
	v.input, v.sink, v.kind, v.seen = in, sink, kind, 0
	for _, room := range []*[]byte{&v.a, &v.b, &v.c} {
		if cap(*room) > grow {
			*room = nil
		}
	}
}

// value reads a value of a type. A nil sink takes nothing.
func (in *input) value(t Type, sink Sink) error {
	f := &forms[t]
	if t == typeModule1 {
		in.fail(ErrModule)
	} else if f.read == nil {
		in.fail(errtext.Reword(ErrUnknown, "the value has unknown %s type %d. Copy this key manually, and create the RDB file again without it", family(t), t&^valkey))
	}
	if in.err != nil {
		return in.err
	}
	if sink == nil {
		sink = nowhere{}
	} else if f.lacks != "" {
		return ErrNoType
	}
	v := &in.values
	v.next(in, sink, f.kind)
	f.read(v)
	if f.lacks == "" && f.kind != String && f.kind != Stream && v.seen == 0 {
		in.fail(ErrEmpty)
	}
	return in.err
}

// nowhere is the sink of values that are skipped.
type nowhere struct{}

func (nowhere) Begin(Kind, int) error             { return nil }
func (nowhere) String([]byte) error               { return nil }
func (nowhere) Element([]byte) error              { return nil }
func (nowhere) Field([]byte, []byte, int64) error { return nil }
func (nowhere) Member([]byte, float64) error      { return nil }
func (nowhere) Stream(any) error                  { return nil }

// give notes what the sink says and tells whether to go on.
func (v *values) give(err error) bool {
	v.seen++
	if err != nil {
		v.fail(err)
	}
	return v.err == nil
}

func (v *values) begin(n int) {
	if v.err != nil {
		return
	}
	if err := v.sink.Begin(v.kind, n); err != nil {
		v.fail(err)
	}
}

func (v *values) str() {
	v.a = v.string(v.a[:0])
	if v.err == nil {
		v.give(v.sink.String(v.a))
	}
}

func (v *values) elements() {
	n := v.count()
	v.begin(n)
	for range n {
		v.a = v.string(v.a[:0])
		if v.err != nil || !v.give(v.sink.Element(v.a)) {
			return
		}
	}
}

func (v *values) members(score func(*input) float64) {
	n := v.count()
	v.begin(n)
	for range n {
		v.a = v.string(v.a[:0])
		f := score(v.input)
		if v.err != nil || !v.member(v.a, f) {
			return
		}
	}
}

func (v *values) member(m []byte, f float64) bool {
	if math.IsNaN(f) {
		v.fail(ErrFormat)
		return false
	}
	return v.give(v.sink.Member(m, f))
}

func (v *values) fields() {
	n := v.count()
	v.begin(n)
	for range n {
		v.a = v.string(v.a[:0])
		v.b = v.string(v.b[:0])
		if v.err != nil || !v.give(v.sink.Field(v.a, v.b, 0)) {
			return
		}
	}
}

// timedFields are fields with their time to live beyond the least of them:
//
//	u64 least | count | (time - least + 1, or 0 for never; field; value) ...
func (v *values) timedFields() {
	least := v.uint64()
	n := v.count()
	v.begin(n)
	for range n {
		at := v.length()
		if at != 0 {
			at += least - 1
		}
		v.a = v.string(v.a[:0])
		v.b = v.string(v.b[:0])
		if at > math.MaxInt64 {
			v.fail(ErrFormat)
		}
		if v.err != nil || !v.give(v.sink.Field(v.a, v.b, int64(at))) {
			return
		}
	}
}

// valkeyFields are fields, each with when it expires, -1 for never.
func (v *values) valkeyFields() {
	n := v.count()
	v.begin(n)
	for range n {
		v.a = v.string(v.a[:0])
		v.b = v.string(v.b[:0])
		at := v.millis()
		if at < -1 {
			v.fail(ErrFormat)
		}
		if v.err != nil || !v.give(v.sink.Field(v.a, v.b, max(at, 0))) {
			return
		}
	}
}

// blob is a reader of a compact form.
type blob func(b []byte, visit func(v []byte) bool) bool

// each visits the elements of the next string, which is a blob.
func (v *values) each(read blob, visit func(b []byte) bool) {
	v.c = v.string(v.c[:0])
	if v.err == nil && !read(v.c, visit) {
		v.fail(ErrFormat)
	}
}

func (v *values) single(read blob) {
	v.begin(0)
	v.each(read, func(b []byte) bool { return v.give(v.sink.Element(b)) })
}

// pairs reads a blob of field, value, ...
func (v *values) pairs(read blob) {
	v.begin(0)
	field := false
	v.each(read, func(b []byte) bool {
		if field = !field; field {
			v.a = append(v.a[:0], b...)
			return true
		}
		return v.give(v.sink.Field(v.a, b, 0))
	})
	v.whole(!field)
}

// whole notes a fault if something was begun and not ended.
func (v *values) whole(ok bool) {
	if !ok {
		v.fail(ErrFormat)
	}
}

// scored reads a blob of member, score, ...
func (v *values) scored(read blob) {
	v.begin(0)
	member := false
	v.each(read, func(b []byte) bool {
		if member = !member; member {
			v.a = append(v.a[:0], b...)
			return true
		}
		f, err := strconv.ParseFloat(string(b), 64)
		return err == nil && v.member(v.a, f)
	})
	v.whole(!member)
}

// timedPack is the least time to live and a listpack of field, value, time.
func (v *values) timedPack() {
	v.uint64()
	v.begin(0)
	i := 0
	v.each(listpack, func(b []byte) bool {
		i++
		switch i % 3 {
		case 1:
			v.a = append(v.a[:0], b...)
			return true
		case 2:
			v.b = append(v.b[:0], b...)
			return true
		}
		at, err := strconv.ParseInt(string(b), 10, 64)
		return err == nil && at >= 0 && v.give(v.sink.Field(v.a, v.b, at))
	})
	v.whole(i%3 == 0)
}

func (v *values) quicklist() {
	n := v.count()
	v.begin(0)
	for i := 0; i < n && v.err == nil; i++ {
		v.each(ziplist, func(b []byte) bool { return v.give(v.sink.Element(b)) })
	}
}

// quicklist2 has nodes of two kinds: 1 a single long element, 2 a listpack.
func (v *values) quicklist2() {
	n := v.count()
	v.begin(0)
	for i := 0; i < n && v.err == nil; i++ {
		switch v.length() {
		case 1:
			v.a = v.string(v.a[:0])
			if v.err == nil {
				v.give(v.sink.Element(v.a))
			}
		case 2:
			v.each(listpack, func(b []byte) bool { return v.give(v.sink.Element(b)) })
		default:
			v.fail(ErrFormat)
		}
	}
}
