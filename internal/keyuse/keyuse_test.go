package keyuse

import (
	"bytes"
	"slices"
	"testing"

	"github.com/cachedserver/cached/server/command"
)

func TestClassesAgreeWithTheCommandTable(t *testing.T) {
	table, err := command.NewTable(command.Data())
	if err != nil {
		t.Fatal(err)
	}
	for name, class := range classes {
		if class.Kind != NoEffect && table.Find(name) == nil {
			t.Errorf("%s is not a command", name)
		}
	}
	args := bytes.Fields([]byte("name 2 a b c d e"))
	for _, cmd := range table.Rows() {
		class := Of(cmd.Name)
		reads := cmd.Is(command.Read) || cmd.Is(command.Claims) || cmd.Name == "GETEX" || cmd.Name == "HGETEX"
		if class.Kind == Other && reads && cmd.HasKeys() && !cmd.Is(command.Read|command.Blocking) {
			t.Errorf("%s reads keys, but has no class", cmd.Name)
		}
		if class.Kind == Other || class.Kind == NoEffect {
			continue
		}
		var keys [][]byte
		for i := range class.Keys(args[1:]) {
			keys = append(keys, args[1+i])
		}
		if want := cmd.KeysOf(args, nil); class.Kind.IsRead() != reads || !slices.EqualFunc(keys, want, bytes.Equal) {
			t.Errorf("%s: read %v with keys %s, want %v with %s", cmd.Name, class.Kind.IsRead(), keys, reads, want)
		}
	}
}
