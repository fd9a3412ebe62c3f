package cli

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cmd/internal/provision"
)

func TestInitSaysThatAnImportKeepsTheCacheOnDisk(t *testing.T) {
	summary := func(databases string) string {
		var out strings.Builder
		writeDiskSummary(&out, provision.Settings{"appendonly": "appendonly yes", "evict-db": "evict-db " + databases})
		return out.String()
	}

	got := summary("1")
	for _, want := range []string{"database 1", "no disk or backup, unless the cluster starts from a dump.rdb", "cached doctor"} {
		if !strings.Contains(got, want) {
			t.Errorf("the summary lacks %q:\n%s", want, got)
		}
	}
	if got := summary("0"); strings.Contains(got, "dump.rdb") {
		t.Errorf("database 0 is always durable, but the summary describes a cache database:\n%s", got)
	}
}
