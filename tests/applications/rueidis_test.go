package applications

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestRueidis runs multi-key commands and client-side caching with rueidis's default options.
// The program is in the compat module, which keeps rueidis out of the main go.mod.
func TestRueidis(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	app := buildCompat(t, "./rueidisapp")
	newDeployment(t, suite.Partitions(t, "16", "auto"), "--port-mode", "standalone").run(t.TempDir(), nil, app)
}

// buildCompat builds a package or a Go file with the compat module's dependencies, and returns the binary's path.
func buildCompat(t *testing.T, source string) string {
	t.Helper()
	if out, err := exec.Command("go", "-C", "../compat", "mod", "download").CombinedOutput(); err != nil {
		missing(t, "cannot download the Go clients: %v: %s", err, out)
	}
	app := filepath.Join(t.TempDir(), strings.TrimSuffix(filepath.Base(source), ".go"))
	if out, err := exec.Command("go", "-C", "../compat", "build", "-o", app, source).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return app
}
