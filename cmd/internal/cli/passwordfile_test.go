package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEmptyPasswordFileIsRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CACHED_REQUIREPASS_FILE", file)
	want := file + " is empty"
	if exit, out, errs := tool("check-config"); exit == 0 || !strings.Contains(out+errs, want) {
		t.Errorf("check-config: exit %d, want %q in:\n%s", exit, want, out+errs)
	}
}
