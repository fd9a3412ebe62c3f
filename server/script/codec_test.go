package script

import (
	"testing"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/script/lua"
)

// decoder runs one library function on hostile input.
func decoder(f *testing.F, call func(vm *VM, s string)) {
	table, err := command.NewTable(command.Data())
	if err != nil {
		f.Fatal(err)
	}
	vm := newVM(table, "1.2.3")
	f.Fuzz(func(t *testing.T, s string) {
		vm.begin(&Run{Host: nobody{}, Limits: Limits{Steps: 1 << 16, Memory: 64 << 20}})
		call(vm, s)
		if vm.L.Top() != 0 {
			t.Fatalf("%d values are left on the stack", vm.L.Top())
		}
		vm.end()
	})
}

// try calls a function of a library with arguments, protected; ok is false if it failed.
func (vm *VM) try(fn lua.Native, args ...lua.Value) (v lua.Value, ok bool) {
	err := vm.L.Protect(func() {
		vm.L.Push(lua.Of(lua.NewFunction(fn)))
		for _, a := range args {
			vm.L.Push(a)
		}
		vm.L.Call(len(args), 1)
		v = vm.L.Pop()
	})
	return v, err == nil
}

func FuzzJSON(f *testing.F) {
	for _, s := range []string{`{"a":[1,2.5e3,{"b":null}],"c":"\u00e9\ud83d\ude00"}`, `[`, `"\u12`, `1e999`, `{"a":}`, `[nan,inf,0x1p3]`, "\x00"} {
		f.Add(s)
	}
	decoder(f, func(vm *VM, s string) {
		v, ok := vm.try(func(l *lua.State) int { return vm.jsonDecode(l, &vm.json) }, lua.String(s))
		if !ok {
			return
		}
		text, ok := vm.try(func(l *lua.State) int { return vm.jsonEncode(l, &vm.json) }, v)
		if !ok {
			return // a number that JSON lacks
		}
		if _, ok := vm.try(func(l *lua.State) int { return vm.jsonDecode(l, &vm.json) }, text); !ok {
			panic("what encode wrote, decode does not read: " + text.Show())
		}
	})
}

func FuzzMsgpack(f *testing.F) {
	for _, s := range []string{"\x93\x01\xa1a\xc0", "\xdd\xff\xff\xff\xff", "\xdf\xff\xff\xff\xff", "\xdb\xff\xff\xff\xff", "\xc1", "\x91\x91\x91\x91", "\xcb\x7f\xf8\x00\x00\x00\x00\x00\x01"} {
		f.Add(s)
	}
	decoder(f, func(vm *VM, s string) {
		v, ok := vm.try(vm.msgpackUnpack, lua.String(s))
		if !ok {
			return
		}
		packed, ok := vm.try(vm.msgpackPack, v)
		if ok {
			_, ok = vm.try(vm.msgpackUnpack, packed)
		}
		if !ok {
			panic("what pack wrote, unpack does not read")
		}
	})
}

func FuzzStruct(f *testing.F) {
	f.Add(">I2hs!4bxc0\x00abcdefgh")
	f.Add("i33")
	f.Add("c9999999999")
	decoder(f, func(vm *VM, s string) {
		half := len(s) / 2
		vm.try(structUnpack, lua.String(s[:half]), lua.String(s[half:]))
		vm.try(structPack, lua.String(s[:half]), lua.Number(1), lua.String(s[half:]), lua.Number(-2.5))
		vm.try(structSize, lua.String(s))
	})
}
