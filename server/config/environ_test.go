package config

import (
	"os"
	"strings"
	"testing"
)

func TestReloadRefusesAnEmptiedPasswordFile(t *testing.T) {
	c, file := New(), write(t, "password", "secret\n")
	if err := c.Load(nil, []string{"CACHED_REQUIREPASS_FILE=" + file}, nil); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(file, 0); err != nil {
		t.Fatal(err)
	}

	_, _, _, err := c.Reload()
	if err == nil || !strings.Contains(err.Error(), file+" is empty") {
		t.Errorf("the reload returned %v", err)
	}
	if got := c.String("requirepass"); got != "secret" {
		t.Errorf("the password is now %q", got)
	}
}
