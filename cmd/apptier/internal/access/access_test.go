package access

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/client"
)

func TestWhatIsThereStays(t *testing.T) {
	d := Dir(filepath.Join(t.TempDir(), "access"))
	kept := []string{nodeSecret, fileKeys, Web, Admin}
	read := func() (all string) {
		if err := d.Make("x:"); err != nil {
			t.Fatal(err)
		}
		for _, name := range kept {
			b, err := os.ReadFile(d.file(name))
			if err != nil || len(b) < 20 {
				t.Fatalf("%s: %q, %v", name, b, err)
			}
			all += string(b)
		}
		return all
	}
	if first, second := read(), read(); first != second {
		t.Error("a second start has made other secrets")
	}
	files, err := os.ReadDir(string(d))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if info, err := f.Info(); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", f.Name(), info.Mode(), err)
		}
	}
}

// TestAKeyIsChangedWithoutAMiss follows the steps that KeyRing names.
func TestAKeyIsChangedWithoutAMiss(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keys")
	older, newer := strings.Repeat("0a", 32), strings.Repeat("0b", 32)
	codec := func(lines ...string) client.Codec[string] {
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
		ring, err := KeyRing(file)
		if err != nil {
			t.Fatal(err)
		}
		return client.Encrypted(client.Text(), ring)
	}
	opens := func(seals, reads client.Codec[string]) bool {
		b, err := seals.Append(nil, "k", "Ingrid")
		if err != nil {
			t.Fatal(err)
		}
		var v string
		return reads.Decode("k", b, &v) == nil && v == "Ingrid"
	}
	steps := []client.Codec[string]{codec(older), codec(older, newer), codec(newer, older), codec(newer)}
	for i := 1; i < len(steps); i++ {
		if !opens(steps[i-1], steps[i]) || !opens(steps[i], steps[i-1]) {
			t.Errorf("step %d: processes before and behind it do not read each other's values", i)
		}
	}
	if opens(steps[0], steps[3]) {
		t.Error("a value opens without its key")
	}
}

func TestAKeyFileThatIsNoneIsAClearError(t *testing.T) {
	for text, want := range map[string]string{"": "contains no encryption key", "xyz": "key 1", strings.Repeat("0a", 32) + "\n0b": "key 2"} {
		file := filepath.Join(t.TempDir(), "keys")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := KeyRing(file); err == nil || !strings.Contains(err.Error(), want) || text != "" && strings.Contains(err.Error(), text) {
			t.Errorf("%q: %v", text, err)
		}
	}
}
