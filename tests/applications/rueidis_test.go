package applications

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/cachedserver/cached/tests/suite"
)

// TestRueidis runs multi-key commands and client-side caching with rueidis's default options.
// The program is in the compat module, which keeps rueidis out of the main go.mod.
func TestRueidis(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	if out, err := exec.Command("go", "-C", "../compat", "mod", "download").CombinedOutput(); err != nil {
		missing(t, "cannot download rueidis: %v: %s", err, out)
	}
	dir := t.TempDir()
	app := filepath.Join(dir, "rueidisapp")
	if out, err := exec.Command("go", "-C", "../compat", "build", "-o", app, "./rueidisapp").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	newDeployment(t, "--port-mode", "standalone").run(dir, nil, app)
}
