package script

import (
	"encoding/binary"
	"math"

	"github.com/cachedserver/cached/server/script/lua"
)

// msgpackLib is Salvatore Sanfilippo's lua-cmsgpack 0.4.0.
func (vm *VM) msgpackLib() *lua.Table {
	t := define(functions{
		"pack": vm.msgpackPack, "unpack": vm.msgpackUnpack, "unpack_one": vm.msgpackOne, "unpack_limit": vm.msgpackLimit,
	})
	t.SetString("_NAME", lua.String("cmsgpack"))
	t.SetString("_VERSION", lua.String("lua-cmsgpack 0.4.0"))
	t.SetString("_COPYRIGHT", lua.String("Copyright (C) 2012, Salvatore Sanfilippo"))
	t.SetString("_DESCRIPTION", lua.String("MessagePack C implementation for Lua"))
	return t
}

// packDepth is how deep tables are packed; deeper ones become nil.
const packDepth = 16

type packer struct {
	vm *VM
	L  *lua.State
	output
}

func (vm *VM) msgpackPack(l *lua.State) int {
	n := l.Top()
	if n == 0 {
		l.ArgError(0, "MessagePack pack needs input.")
	}
	p := packer{vm: vm, L: l}
	return l.Return(p.build(l, vm.run.Limits.Memory, func() {
		for i := 1; i <= n; i++ {
			p.value(l.Arg(i), 0)
		}
	}))
}

func (p *packer) value(v lua.Value, depth int) {
	p.flush(p.L)
	p.L.Pay(1)
	switch v.Kind() {
	case lua.KindString:
		s, _ := v.Str()
		p.string(s)
	case lua.KindBool:
		if v.True() {
			p.b = append(p.b, 0xc3)
			return
		}
		p.b = append(p.b, 0xc2)
	case lua.KindNumber:
		f, _ := v.Float()
		p.number(f)
	case lua.KindTable:
		if depth == packDepth {
			p.b = append(p.b, 0xc0)
			return
		}
		p.table(v.Table(), depth)
	default:
		p.b = append(p.b, 0xc0)
	}
}

func (p *packer) number(f float64) {
	if math.Floor(f) == f && f >= -1<<63 && f < 1<<63 {
		p.integer(int64(f))
		return
	}
	if f32 := float32(f); float64(f32) == f {
		p.b = binary.BigEndian.AppendUint32(append(p.b, 0xca), math.Float32bits(f32))
		return
	}
	p.b = binary.BigEndian.AppendUint64(append(p.b, 0xcb), math.Float64bits(f))
}

func (p *packer) integer(n int64) {
	switch {
	case n >= 0 && n <= 127, n < 0 && n >= -32:
		p.b = append(p.b, byte(n))
	case n >= 0 && n <= math.MaxUint8:
		p.b = append(p.b, 0xcc, byte(n))
	case n >= 0 && n <= math.MaxUint16:
		p.b = binary.BigEndian.AppendUint16(append(p.b, 0xcd), uint16(n))
	case n >= 0 && n <= math.MaxUint32:
		p.b = binary.BigEndian.AppendUint32(append(p.b, 0xce), uint32(n))
	case n >= 0:
		p.b = binary.BigEndian.AppendUint64(append(p.b, 0xcf), uint64(n))
	case n >= math.MinInt8:
		p.b = append(p.b, 0xd0, byte(n))
	case n >= math.MinInt16:
		p.b = binary.BigEndian.AppendUint16(append(p.b, 0xd1), uint16(n))
	case n >= math.MinInt32:
		p.b = binary.BigEndian.AppendUint32(append(p.b, 0xd2), uint32(n))
	default:
		p.b = binary.BigEndian.AppendUint64(append(p.b, 0xd3), uint64(n))
	}
}

func (p *packer) string(s string) {
	n := len(s)
	switch {
	case n < 32:
		p.b = append(p.b, 0xa0|byte(n))
	case n <= math.MaxUint8:
		p.b = append(p.b, 0xd9, byte(n))
	case n <= math.MaxUint16:
		p.b = binary.BigEndian.AppendUint16(append(p.b, 0xda), uint16(n))
	default:
		p.b = binary.BigEndian.AppendUint32(append(p.b, 0xdb), uint32(n))
	}
	for ; len(s) > outputChunk; s = s[outputChunk:] {
		p.b = append(p.b, s[:outputChunk]...)
		p.flush(p.L)
	}
	p.b = append(p.b, s...)
}

// header writes the kind and length of an array or map.
func (p *packer) header(n int, small, medium byte) {
	switch {
	case n < 16:
		p.b = append(p.b, small|byte(n))
	case n <= math.MaxUint16:
		p.b = binary.BigEndian.AppendUint16(append(p.b, medium), uint16(n))
	default:
		p.b = binary.BigEndian.AppendUint32(append(p.b, medium+1), uint32(n))
	}
}

func (p *packer) table(t *lua.Table, depth int) {
	count, most, array := 0, 0.0, true
	for k := range t.All() {
		n, ok := k.Float()
		array = array && ok && n > 0 && math.Floor(n) == n
		if ok {
			most = max(most, n)
		}
		count++
	}
	p.L.Pay(count / 16)
	if array && most == float64(count) {
		p.header(count, 0x90, 0xdc)
		for i := 1; i <= count; i++ {
			p.value(t.GetInt(i), depth+1)
		}
		return
	}
	p.header(count, 0x80, 0xde)
	for k, v := range t.All() {
		p.value(k, depth+1)
		p.value(v, depth+1)
	}
}

func (vm *VM) msgpackUnpack(l *lua.State) int { return vm.unpackFull(l, 0, 0) }

func (vm *VM) msgpackOne(l *lua.State) int { return vm.unpackFull(l, 1, l.OptInt(2, 0)) }

func (vm *VM) msgpackLimit(l *lua.State) int {
	l.Int(2)
	return vm.unpackFull(l, l.OptInt(2, 0), l.OptInt(3, 0))
}

// unpackFull unpacks limit values from offset on, all if limit and offset are 0.
func (vm *VM) unpackFull(l *lua.State, limit, offset int) int {
	s := l.Text(1)
	switch {
	case offset < 0 || limit < 0:
		l.Errorf("Invalid request to unpack with offset of %d and limit of %d.", offset, len(s))
	case offset > len(s):
		l.Errorf("Start offset %d greater than input length %d.", offset, len(s))
	}
	all := limit == 0 && offset == 0
	if all {
		limit = math.MaxInt32
	}
	u := unpacker{vm: vm, L: l, s: s, pos: offset}
	var values []lua.Value
	for ; len(values) < limit && u.pos < len(s); l.Make(16) {
		if len(values) >= lua.MaxResults {
			l.Errorf("too many results to unpack")
		}
		values = append(values, u.value(0))
	}
	n := len(values)
	if !all {
		next := u.pos
		if next == len(s) {
			next = -1
		}
		l.Push(lua.Int(next))
		n++
	}
	for _, v := range values {
		l.Push(v)
	}
	return n
}

// maxUnpack bounds the depth of what is unpacked.
const maxUnpack = 1000

type unpacker struct {
	vm  *VM
	L   *lua.State
	s   string
	pos int
}

// take takes n bytes.
func (u *unpacker) take(n int) string {
	if n > len(u.s)-u.pos {
		u.L.Errorf("Missing bytes in input.")
	}
	u.pos += n
	return u.s[u.pos-n : u.pos]
}

// uint takes a big-endian number of n bytes.
func (u *unpacker) uint(n int) (v uint64) {
	for _, c := range []byte(u.take(n)) {
		v = v<<8 | uint64(c)
	}
	return v
}

func (u *unpacker) value(depth int) lua.Value {
	u.L.Pay(1)
	switch c := u.take(1)[0]; {
	case c < 0x80:
		return lua.Int(int(c))
	case c >= 0xe0:
		return lua.Int(int(int8(c)))
	case c < 0x90:
		return u.table(int(c&15), depth)
	case c < 0xa0:
		return u.array(int(c&15), depth)
	case c < 0xc0:
		return lua.String(u.take(int(c & 31)))
	default:
		return u.long(c, depth)
	}
}

func (u *unpacker) long(c byte, depth int) lua.Value {
	switch c {
	case 0xc0:
		return lua.Nil
	case 0xc2, 0xc3:
		return lua.Bool(c == 0xc3)
	case 0xca:
		return lua.Number(float64(math.Float32frombits(uint32(u.uint(4)))))
	case 0xcb:
		return lua.Number(math.Float64frombits(u.uint(8)))
	case 0xcc, 0xcd, 0xce, 0xcf:
		return lua.Number(float64(u.uint(1 << (c - 0xcc))))
	case 0xd0:
		return lua.Number(float64(int8(u.uint(1))))
	case 0xd1:
		return lua.Number(float64(int16(u.uint(2))))
	case 0xd2:
		return lua.Number(float64(int32(u.uint(4))))
	case 0xd3:
		return lua.Number(float64(int64(u.uint(8))))
	case 0xd9, 0xda, 0xdb:
		return lua.String(u.take(int(u.uint(1 << (c - 0xd9)))))
	case 0xc4, 0xc5, 0xc6:
		return lua.String(u.take(int(u.uint(1 << (c - 0xc4)))))
	case 0xdc, 0xdd:
		return u.array(int(u.uint(2<<(c-0xdc))), depth)
	case 0xde, 0xdf:
		return u.table(int(u.uint(2<<(c-0xde))), depth)
	}
	u.L.Errorf("Bad data format in input.")
	return lua.Nil
}

func (u *unpacker) deeper(depth int) {
	if depth >= maxUnpack {
		u.L.Errorf("Bad data format in input.")
	}
	u.L.Make(128)
}

func (u *unpacker) array(n, depth int) lua.Value {
	u.deeper(depth)
	t := u.L.NewTable(min(n, 64), 0)
	for i := 1; i <= n; i++ {
		v := u.value(depth + 1)
		u.L.Make(16)
		t.SetInt(i, v)
	}
	return lua.Of(t)
}

func (u *unpacker) table(n, depth int) lua.Value {
	u.deeper(depth)
	t := u.L.NewTable(0, min(n, 64))
	for range n {
		k := u.value(depth + 1)
		v := u.value(depth + 1)
		u.L.Make(64)
		u.L.SetRaw(t, k, v)
	}
	return lua.Of(t)
}
