package peer

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// Build compiles ./cmd/cached into dir as make build does, and returns the program's
// path. root is the module's folder.
func Build(root, dir string) (string, error) {
	bin := filepath.Join(dir, "cached")
	cmd := exec.Command("go", "build", "-pgo=cmd/cached/cpu.pgo", "-o", bin, "./cmd/cached")
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("peer: build: %w: %s", err, out)
	}
	return bin, nil
}

// Root is the module's folder, seen from a test or a program below it.
func Root() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		up := filepath.Dir(dir)
		if up == dir {
			return "", fmt.Errorf("peer: no go.mod above the working directory")
		}
		dir = up
	}
}

// readProgram reads the sources that no test imports: go test keeps a verdict until a
// file that the test has read is another one.
func readProgram(root string) error {
	for _, dir := range []string{"cmd/cached", "cmd/internal/*"} {
		files, err := filepath.Glob(filepath.Join(root, dir, "*.go"))
		if err != nil {
			return err
		}
		for _, f := range files {
			if _, err := os.ReadFile(f); err != nil {
				return err
			}
		}
	}
	return nil
}

// built is the one program that all tests of a process share.
var built struct {
	once sync.Once
	dir  string // "": nothing was built
	err  error
}

func buildOnce() {
	root, err := Root()
	if err == nil {
		err = readProgram(root)
	}
	if err == nil {
		built.dir, err = os.MkdirTemp("", "cachedbin")
	}
	if err != nil {
		built.err = err
		return
	}
	// go run keeps what it has linked: of all packages that test the program only one links it,
	// the others wait and copy it.
	defer suite.Lock("cached-build")()
	cmd := suite.EndWithParent(exec.Command("go", "run", "-exec", "cp", "./cmd/cached", program()))
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		built.err = fmt.Errorf("peer: build: %w: %s", err, out)
	}
}

func program() string { return filepath.Join(built.dir, "cached") }

// Binary builds cached once for all tests of a process. CACHED_BIN names a
// program to test instead.
func Binary(t testing.TB) string {
	t.Helper()
	if bin := os.Getenv("CACHED_BIN"); bin != "" {
		return bin
	}
	built.once.Do(buildOnce)
	if built.err != nil {
		t.Fatal(built.err)
	}
	return program()
}

// Clean removes what Binary built; call it at the end of TestMain.
func Clean() {
	if built.dir != "" {
		os.RemoveAll(built.dir)
	}
}
