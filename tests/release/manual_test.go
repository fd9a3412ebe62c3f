package release

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestArchiveIncludesManual(t *testing.T) {
	out := t.TempDir()
	runPackagingTool(t, root+"/deploy/archive.sh", placeholderRelease(t), out)
	runPackagingTool(t, "tar", "-C", out, "-xzf", filepath.Join(out, "release.tar.gz"))
	checkManual(t, filepath.Join(out, "release"))
}

func TestDebianPackageIncludesManual(t *testing.T) {
	suite.Long(t)
	checkManual(t, filepath.Join(extractPackage(t, placeholderRelease(t)), "usr/share/doc/cached"))
}

// extractPackage builds a Debian package from release files, and returns a directory with its contents.
func extractPackage(t *testing.T, files string) string {
	t.Helper()
	if _, err := exec.LookPath("dpkg-deb"); err != nil {
		t.Skip("dpkg-deb is not installed")
	}
	out := t.TempDir()
	runPackagingTool(t, "env", "COMPRESSION=none", root+"/deploy/debian/build.sh", "1.0.0", "amd64", files, out) // xz is slow on a binary
	runPackagingTool(t, "dpkg-deb", "--extract", filepath.Join(out, "cached_1.0.0_amd64.deb"), out)
	return out
}

// placeholderRelease returns a directory with empty versions of the files that
// release.sh builds, so that packaging can be tested without compiling.
func placeholderRelease(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "release")
	if err := os.MkdirAll(filepath.Join(dir, "completion"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{
		"cached", "cached.1", "LICENSE", "THIRD-PARTY-LICENSES",
		"completion/cached.bash", "completion/_cached", "completion/cached.fish",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func runPackagingTool(t *testing.T, name string, args ...string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("the packaging scripts require GNU tools")
	}
	cmd := suite.EndWithParent(exec.CommandContext(t.Context(), name, args...))
	cmd.Env = append(os.Environ(), "SOURCE_DATE_EPOCH=1700000000")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
}

// checkManual verifies that dir holds every page and image of the manual, and
// that every relative link resolves within dir.
func checkManual(t *testing.T, dir string) {
	t.Helper()
	for _, pattern := range []string{"*.md", "docs/*", "docs/*/*", "client/README.md", "deploy/README.md"} {
		names, err := fs.Glob(os.DirFS(root), pattern)
		if err != nil || len(names) == 0 {
			t.Fatalf("no source files match %s: %v", pattern, err)
		}
		for _, name := range names {
			if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
				t.Errorf("%s is not shipped: %v", name, err)
			}
		}
	}

	relativeLink := regexp.MustCompile(`\]\(([^\s:#)]+)[#)]`)
	links := 0
	err := filepath.WalkDir(dir, func(page string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(page, ".md") {
			return err
		}
		text, err := os.ReadFile(page)
		for _, match := range relativeLink.FindAllStringSubmatch(string(text), -1) {
			links++
			if _, err := os.Stat(filepath.Join(filepath.Dir(page), match[1])); err != nil {
				t.Errorf("%s has a broken link to %s", page, match[1])
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if links == 0 {
		t.Error("no page links to a local file")
	}
}
