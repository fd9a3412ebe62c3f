package applications

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestRueidis runs multi-key commands and client-side caching with rueidis's default options.
// The program is in the compat module, which keeps rueidis out of the main go.mod.
func TestRueidis(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	app := buildCompat(t, "rueidisapp")
	newDeployment(t, "--port-mode", "standalone").run(t.TempDir(), nil, app)
}

// buildCompat builds a program of the compat module and returns its path.
func buildCompat(t *testing.T, name string) string {
	t.Helper()
	if out, err := exec.Command("go", "-C", "../compat", "mod", "download").CombinedOutput(); err != nil {
		missing(t, "cannot download the Go clients: %v: %s", err, out)
	}
	app := filepath.Join(t.TempDir(), name)
	if out, err := exec.Command("go", "-C", "../compat", "build", "-o", app, "./"+name).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return app
}
