// Package release tests how the program reaches its users: by go install, archives, a Debian
// package and the files in deploy/.
package release

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/mod/module"
	"golang.org/x/mod/zip"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server"
)

const (
	path = "github.com/cachedserver/cached"
	root = "../.."
)

// A module proxy of files has this tree as the latest release. The go command's own cache
// serves the dependencies, since it has the form of a proxy.
func TestGoInstallWorksFromTheModulePath(t *testing.T) {
	suite.Long(t)
	proxy, bin := t.TempDir(), t.TempDir()
	publish(t, proxy, "v"+server.Version)
	// The build cache has none of this module's packages under the published version. Compiling them
	// without optimization takes half the time.
	cmd := suite.EndWithParent(exec.CommandContext(t.Context(), "go", "install", "-gcflags="+path+"/...=-N -l -dwarf=false", path+"/cmd/cached@latest"))
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "GOBIN="+bin, "GOSUMDB=off", "GOMODCACHE="+t.TempDir(),
		"GOFLAGS="+goenv(t, "GOFLAGS")+" -trimpath -modcacherw", // so that dependencies come from the build cache
		"GOPROXY=file://"+proxy+",file://"+filepath.Join(goenv(t, "GOMODCACHE"), "cache/download"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	out, err := exec.CommandContext(t.Context(), filepath.Join(bin, "cached"), "version").Output()
	if err != nil {
		t.Fatal(err)
	}
	if want := "cached " + server.Version + " (commit v" + server.Version; !strings.HasPrefix(string(out), want) {
		t.Errorf("the version is %q, want %q", out, want)
	}
	checkServes(t, peer.Cached(filepath.Join(bin, "cached")))
}

func TestArchiveAndPackageServe(t *testing.T) {
	suite.Long(t)
	files, out := placeholderRelease(t), t.TempDir()
	runPackagingTool(t, "install", peer.Binary(t), filepath.Join(files, "cached"))

	runPackagingTool(t, root+"/deploy/archive.sh", files, out)
	runPackagingTool(t, "tar", "-C", out, "-xzf", filepath.Join(out, "release.tar.gz"))
	checkServes(t, peer.Cached(filepath.Join(out, "release/cached")))

	tree := extractPackage(t, files)
	checkServes(t, peer.Cached(filepath.Join(tree, "usr/bin/cached"), "--dir", t.TempDir()).WithFile(filepath.Join(tree, "etc/cached/cached.conf")))
}

// checkServes starts a node in an empty directory, and writes and reads a key.
func checkServes(t *testing.T, spec peer.Spec) {
	t.Helper()
	c, err := peer.Dial(peer.Run(t, spec).Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Do("SET", "greeting", "hello"); err != nil {
		t.Fatal(err)
	}
	if got, err := c.Do("GET", "greeting"); got != "hello" {
		t.Errorf("%s: GET returned %v, %v", spec.Bin, got, err)
	}
}

// publish puts the files of this tree into a proxy, as go's own would.
func publish(t *testing.T, proxy, version string) {
	t.Helper()
	dir := filepath.Join(proxy, filepath.FromSlash(path), "@v")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	f, err := os.Create(filepath.Join(dir, version+".zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := zip.CreateFromDir(f, module.Version{Path: path, Version: version}, root); err != nil {
		t.Fatal(err)
	}
	info, err := json.Marshal(map[string]any{"Version": version, "Time": time.Unix(0, 0).UTC()})
	if err != nil {
		t.Fatal(err)
	}
	mod, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string][]byte{version + ".info": info, version + ".mod": mod, "list": []byte(version)} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func goenv(t *testing.T, name string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "env", name).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}

// TestEveryCopyOfTheVersionAgrees checks the files that cannot read server.Version.
func TestEveryCopyOfTheVersionAgrees(t *testing.T) {
	for _, tc := range []struct{ file, pattern string }{
		{"deploy/helm/cached/Chart.yaml", `^version: (.*)`},
		{"deploy/helm/cached/Chart.yaml", `^appVersion: (.*)`},
		{"client/client.go", `^const version = "(.*)"`},
		{"server/server.go", `^const Version = "(.*)"$`}, // as deploy/release.sh reads it
		{"CHANGELOG.md", `^## (\d\S*)`},
	} {
		text, err := os.ReadFile(filepath.Join(root, tc.file))
		if err != nil {
			t.Fatal(err)
		}
		if m := regexp.MustCompile("(?m)" + tc.pattern).FindSubmatch(text); m == nil {
			t.Errorf("%s has no line that matches %s", tc.file, tc.pattern)
		} else if string(m[1]) != server.Version {
			t.Errorf("%s has %q, but server.Version is %s", tc.file, m[0], server.Version)
		}
	}
}
