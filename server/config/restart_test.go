package config

import (
	"strings"
	"testing"
)

func TestRestartIgnoresValuesThatTheNextStartRestores(t *testing.T) {
	for _, c := range []struct {
		name, value string
		changes     int
	}{{"maxclients", "100", 0}, {"replicaof", "no one", 0}, {"replicaof", "host 1", 1}} {
		cfg := fresh(t)
		if err := cfg.Put(c.name, strings.Fields(c.value)...); err != nil {
			t.Fatal(err)
		}
		if got := cfg.Restart(); len(got.Changes) != c.changes {
			t.Errorf("%s %s: %+v", c.name, c.value, got)
		}
	}
}
