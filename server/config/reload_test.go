package config

import (
	"os"
	"strings"
	"testing"
)

func TestReloadTellsWhatTheFileSaysAnew(t *testing.T) {
	file := write(t, "a.conf", "timeout 1\nhz 11\nsave 3600 1\ndatabases 8\nmaxmemory 64mb\nslowlog-max-len 5\n")
	c := fresh(t)
	if err := c.Load([]string{file, "--hz", "33"}, nil, nil); err != nil {
		t.Fatal(err)
	}
	if err := c.Set([]string{"timeout", "7", "slowlog-max-len", "9"}, false); err != nil {
		t.Fatal(err)
	}
	reload := func(text, want string) {
		t.Helper()
		os.WriteFile(file, []byte(text), 0o600)
		pairs, restart, applied, err := c.Reload()
		if got := strings.Join(append(pairs, restart...), "|"); err != nil || got != want {
			t.Fatalf("%q, %v; want %q", got, err, want)
		}
		if len(pairs) > 0 {
			if err := c.Set(pairs, false); err != nil {
				t.Errorf("CONFIG SET %q: %v", pairs, err)
			}
		}
		applied()
	}
	// hz is a flag's, slowlog-max-len is as it was in the file, databases is fixed.
	reload("timeout 2\nhz 12\nsave 60 5\nsave 30 9\ndatabases 4\nmaxmemory 128mb\nslowlog-max-len 5\n",
		"timeout|2|maxmemory|128mb|save|60 5 30 9|databases")
	if c.Int("timeout") != 2 || c.Int("slowlog-max-len") != 9 || c.Int("hz") != 33 || len(c.SaveRules()) != 2 {
		t.Errorf("timeout %d, slowlog-max-len %d, hz %d, save %v", c.Int("timeout"), c.Int("slowlog-max-len"), c.Int("hz"), c.SaveRules())
	}
	reload("", "timeout|0|maxmemory|50%|save|3600 1 300 100 60 10000|slowlog-max-len|128|databases")
	reload("", "")
	os.WriteFile(file, []byte("timeout x\n"), 0o600)
	if _, _, _, err := c.Reload(); err == nil || !strings.Contains(err.Error(), "a.conf:1") {
		t.Errorf("a fault in the file: %v", err)
	}
}
