package config

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestReloadWarnsOfEmptiedPasswordFile(t *testing.T) {
	noError := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, file := New(), write(t, "password", "secret\n")
	check := func(when string, want bool) {
		t.Helper()
		logged := strings.Contains(strings.Join(c.Warnings(), "\n"), file)
		listed := slices.ContainsFunc(c.Origins(), func(o Origin) bool { return strings.Contains(o.Warning, file) })
		if logged != want || listed != want {
			t.Errorf("%s: file named in Warnings: %v, in Origins: %v; want %v", when, logged, listed, want)
		}
	}
	noError(c.Load(nil, []string{"CACHED_REQUIREPASS_FILE=" + file}, nil))
	check("at startup", false)

	noError(os.Truncate(file, 0))
	pairs, _, applied, err := c.Reload()
	noError(err)
	noError(c.Set(pairs, true))
	applied()
	check("after the reload", true)

	noError(c.Set([]string{"requirepass", "new"}, true))
	check("after CONFIG SET", false)
}
