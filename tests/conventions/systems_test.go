package conventions

import (
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// systems are those that the server and its tests compile on. They are released for Linux and
// macOS; on the others a Go developer runs tests that use client/cachetest.
var systems = []string{"linux/arm64", "darwin/arm64", "windows/amd64", "freebsd/amd64"}

// Types are checked from source, dependencies included, which finds what a compiler refuses
// at a tenth of its time: go vet would compile every dependency for each system.
func TestEverySupportedSystemCompiles(t *testing.T) {
	suite.Long(t)
	suite.CollectSeldom()
	for _, system := range systems {
		t.Run(system, func(t *testing.T) {
			list := packagesOn(t, system, "./...")
			if len(list) < 500 {
				t.Errorf("only %d packages were found", len(list))
			}
			if strings.HasPrefix(system, "windows/") { // the example application needs Unix process groups
				list = slices.DeleteFunc(list, func(p listed) bool { return strings.Contains(p.ImportPath, "/cmd/apptier") })
			}
			told := map[string]bool{} // a package and its test variant have the same faults
			for _, fault := range typeFaults(system, list) {
				if !told[fault.Error()] {
					told[fault.Error()] = true
					t.Error(fault)
				}
			}
		})
	}
}

func TestTheCheckOfTypesSeesAFault(t *testing.T) {
	dir := t.TempDir()
	for name, src := range map[string]string{"a.go": "package a\nfunc F() int { return 1 }", "b.go": "package b\nimport \"m/a\"\nvar s string = a.F()"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(src), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	a := listed{Dir: dir, ImportPath: "m/a", GoFiles: []string{"a.go"}}
	b := listed{Dir: dir, ImportPath: "m/b", GoFiles: []string{"b.go"}}
	if got := typeFaults("linux/arm64", []listed{a, b}); len(got) != 1 || !strings.Contains(got[0].Error(), "cannot use a.F()") {
		t.Errorf("%v, want that a.F() is no string", got)
	}
}

// listed is a package as go list tells of it.
type listed struct {
	Dir, ImportPath string
	Standard        bool
	GoFiles         []string
	ImportMap       map[string]string // what an import in the source means, if not what it says
	Error           *struct{ Err string }
}

// packagesOn lists packages, their tests and all that they import on a system, each behind
// what it imports.
func packagesOn(t *testing.T, system string, patterns ...string) (list []listed) {
	t.Helper()
	goos, arch, _ := strings.Cut(system, "/")
	args := []string{"list", "-e", "-deps", "-test", "-json=Dir,ImportPath,Standard,GoFiles,ImportMap,Error"}
	cmd := suite.EndWithParent(exec.CommandContext(t.Context(), "go", append(args, patterns...)...))
	cmd.Dir = filepath.Join("..", "..")
	cmd.Env = append(os.Environ(), "GOOS="+goos, "GOARCH="+arch, "CGO_ENABLED=0")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listed
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return list
		} else if err != nil {
			t.Fatal(err)
		}
		list = append(list, p)
	}
}

// typeFaults checks the types of packages that are listed behind what they import. Those of
// Go itself are taken as right: only what they declare is read.
func typeFaults(system string, list []listed) (faults []error) {
	_, arch, _ := strings.Cut(system, "/")
	done := checked{"unsafe": types.Unsafe}
	fset := token.NewFileSet()
	for _, p := range list {
		if p.Error != nil {
			faults = append(faults, errors.New(p.ImportPath+": "+p.Error.Err))
		}
		if p.ImportPath == "unsafe" || strings.HasSuffix(p.ImportPath, ".test") { // go writes the latter's main function
			continue
		}
		var files []*ast.File
		for _, name := range p.GoFiles {
			f, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				faults = append(faults, err)
				continue
			}
			files = append(files, f)
		}
		path, _, _ := strings.Cut(p.ImportPath, " ") // a test variant has the name of its test behind it
		conf := types.Config{
			Importer: importer{done, p.ImportMap}, Sizes: types.SizesFor("gc", arch), IgnoreFuncBodies: p.Standard,
			Error: func(err error) {
				if !p.Standard {
					faults = append(faults, err)
				}
			},
		}
		done[p.ImportPath], _ = conf.Check(path, fset, files, nil) // Error gets each fault
	}
	return faults
}

// checked are packages by the path that go list gives them.
type checked map[string]*types.Package

// importer finds what one package imports.
type importer struct {
	checked
	renamed map[string]string
}

func (i importer) Import(path string) (*types.Package, error) {
	if to := i.renamed[path]; to != "" {
		path = to
	}
	if p := i.checked[path]; p != nil {
		return p, nil
	}
	return nil, errors.New(path + " is not listed before what imports it")
}
