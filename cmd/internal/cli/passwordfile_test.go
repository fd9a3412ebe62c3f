package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEmptyPasswordFileIsReported(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CACHED_REQUIREPASS_FILE", file)
	want := file + " is empty"
	if exit, out, _ := tool("check-config"); exit != 0 || !strings.Contains(out, want) {
		t.Errorf("check-config: exit %d, want %q in:\n%s", exit, want, out)
	}
	p := startProcess(t, "--http-port", "0")
	p.say("PING")
	if exit, out, _ := tool("doctor", "-p", p.port); exit == 0 || !strings.Contains(out, want) {
		t.Errorf("doctor: exit %d, want %q in:\n%s", exit, want, out)
	}
	p.say("SHUTDOWN")
	p.ended()
	if !strings.Contains(p.out.String(), want) {
		t.Errorf("want %q in the log:\n%s", want, p.out)
	}
}
