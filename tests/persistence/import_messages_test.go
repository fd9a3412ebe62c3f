package persistence

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/harness"
)

func TestImportReportsEvictionsAndTruncation(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "dump.rdb")
	_, source := harness.StartCached(t, "--dir", filepath.Dir(file), "--rdbcompression", "no")
	for i := range 400 {
		harness.Must(t, source, "SET", strconv.Itoa(i), strings.Repeat("v", 100_000))
	}
	harness.Must(t, source, "SAVE")
	target, _ := harness.StartCached(t, "--maxmemory", "32mb")
	run := func() (string, error) {
		out, err := exec.Command(peer.Binary(t), "import-rdb", file, "--addr", target.Addr).CombinedOutput()
		return string(out), err
	}
	if out, err := run(); err != nil || !strings.Contains(out, "evicted during the import") {
		t.Errorf("into a small node: %v: %s", err, out)
	}
	if err := os.Truncate(file, 150_000); err != nil {
		t.Fatal(err)
	}
	if out, err := run(); err == nil || !strings.Contains(out, file+" is truncated") {
		t.Errorf("from a truncated file: %v: %s", err, out)
	}
}
