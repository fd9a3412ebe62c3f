package manual

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestMain(m *testing.M) {
	code := m.Run()
	if suite.IsLong() { // only then a program was built
		peer.Clean()
	}
	os.Exit(code)
}

// reasons are why a block need not run.
var reasons = map[string]string{
	"hosts":  "several machines",
	"node":   "the id of a node that may go",
	"module": "a program of the reader's",
	"long":   "more time than a test should take",
}

// block is one piece of code in a document.
type block struct {
	kind   string // sh, console, redis
	reason string // why it is only checked, or ""
	lines  []string
}

var (
	fence = regexp.MustCompile("(?sm)^```([^\n]*)\n(.*?)^```$")
	typed = regexp.MustCompile(`(?m)^(\$ |cached |\./cached |go |make |redis-cli ).*`)
)

func blocks(t *testing.T, page string) (list []block) {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range fence.FindAllStringSubmatch(string(text), -1) {
		kind, mark, _ := strings.Cut(m[1], " ")
		switch kind {
		case "sh", "console", "redis":
		case "":
			if line := typed.FindString(m[2]); line != "" {
				t.Errorf("%s: a block with %q does not say that it is sh", page, line)
			}
			continue
		default:
			continue
		}
		b := block{kind: kind, lines: strings.Split(strings.TrimSpace(m[2]), "\n")}
		if mark != "" {
			reason, ok := strings.CutPrefix(mark, "not-run=")
			if !ok || reasons[reason] == "" {
				t.Errorf("%s: %q is no reason not to run a block", page, mark)
			}
			b.reason = reason
		}
		list = append(list, b)
	}
	return list
}

func root(t *testing.T) string {
	t.Helper()
	dir, err := peer.Root()
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// pages are the documents that have command lines, with these, by path below the root.
func pages(t *testing.T, dir string) map[string][]block {
	t.Helper()
	found := map[string][]block{}
	for _, glob := range []string{"*.md", "docs/*.md", "docs/*/*.md", "client/*.md", "cmd/*/*.md"} {
		files, err := filepath.Glob(filepath.Join(dir, glob))
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			if list := blocks(t, f); len(list) > 0 {
				found[strings.TrimPrefix(f, dir+"/")] = list
			}
		}
	}
	if len(found["README.md"]) == 0 {
		t.Fatal("README has no command lines")
	}
	return found
}

// TestCommandLinesOfTheDocumentsAreRight checks what can be checked without running it.
func TestCommandLinesOfTheDocumentsAreRight(t *testing.T) {
	dir := root(t)
	for page, list := range pages(t, dir) {
		for _, b := range list {
			if b.kind == "redis" {
				continue
			}
			for _, line := range b.lines {
				line, prompt := strings.CutPrefix(strings.TrimSpace(line), "$ ")
				if line == "" || b.kind == "console" && !prompt {
					continue
				}
				if err := check(dir, line); err != nil {
					t.Errorf("%s: %s: %v", page, line, err)
				}
			}
		}
	}
}

func TestCommandLinesOfTheDocumentsWork(t *testing.T) {
	suite.Long(t)
	dir := root(t)
	for page, list := range pages(t, dir) {
		t.Run(page, func(t *testing.T) {
			s := open(t, dir)
			startsOwnNodes := page == "README.md" || page == "docs/start/tutorial.md"
			if !startsOwnNodes && slices.ContainsFunc(list, func(b block) bool { return b.reason == "" }) {
				s.run("cached --cluster-enabled yes &", nil)
			}
			for _, b := range list {
				s.block(b)
			}
		})
	}
}

// TestREADMEShowsTheExample: the lines of Go are those of a program that is run.
func TestREADMEShowsTheExample(t *testing.T) {
	dir := root(t)
	page, err := os.ReadFile(filepath.Join(dir, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(filepath.Join(dir, "client/example/main.go"))
	if err != nil {
		t.Fatal(err)
	}
	_, shown, ok := strings.Cut(string(page), "```go\n")
	shown, _, _ = strings.Cut(shown, "```")
	if !ok {
		t.Fatal("README shows no Go")
	}
	for line := range strings.Lines(shown) {
		code, _, _ := strings.Cut(line, " //")
		if code = strings.TrimSpace(code); !strings.Contains(string(program), code) {
			t.Errorf("README shows %q, which client/example does not do", code)
		}
	}
}

// TestTheClientsPageShowsItsPrograms: each program there is main of one that tests run.
func TestTheClientsPageShowsItsPrograms(t *testing.T) {
	dir := filepath.Join(root(t), "client")
	page, err := os.ReadFile(filepath.Join(dir, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	blocks := strings.Split(string(page), "```go program=")[1:]
	if len(blocks) != 2 {
		t.Fatalf("%d programs, want 2", len(blocks))
	}
	for _, b := range blocks {
		name, rest, _ := strings.Cut(b, "\n")
		shown, _, _ := strings.Cut(rest, "```")
		program, err := os.ReadFile(filepath.Join(dir, "example", name, "main.go"))
		if err != nil {
			t.Fatal(err)
		}
		if code := strings.ReplaceAll(string(program), " //nolint:gosec // an example", ""); !strings.HasSuffix(code, shown) {
			t.Errorf("client/README.md shows another program than client/example/%s", name)
		}
	}
}

func TestAWrongLineIsFound(t *testing.T) {
	dir := root(t)
	for _, line := range []string{
		"cached --maxmemoy 1gb", "go test ./nowhere", "go test -run TestNobody ./protocol", "make nothing", "for x in; do", "frobnicate",
	} {
		if err := check(dir, line); err == nil {
			t.Errorf("%q passes the check", line)
		}
	}
	if err := check(dir, `cached --bind 10.0.0.1 --requirepass secret --join 10.0.0.2  # host 1`); err != nil {
		t.Error(err)
	}
}

// output runs a program to its end, or for as long as patience lasts, and returns what it says.
func output(dir, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := suite.EndWithParent(exec.CommandContext(ctx, name, args...))
	cmd.Dir, cmd.Env = dir, peer.Env()
	out, err := cmd.CombinedOutput()
	return string(out), err
}
