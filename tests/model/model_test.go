package model

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestModelsAreSafeAndNeedEachRule(t *testing.T) {
	suite.Long(t)
	for _, program := range []string{"spin", "cc"} {
		if _, err := exec.LookPath(program); err != nil {
			if os.Getenv("CI") != "" {
				t.Fatal(err)
			}
			t.Skip(program, " is missing: make peers installs it")
		}
	}
	for _, file := range []string{"commit.pml", "leases.pml", "reads.pml", "execution.pml", "expiry.pml"} {
		t.Run(file, func(t *testing.T) {
			v := compile(t, file)
			out := v.search(t, 0)
			if !strings.Contains(out, "errors: 0\n") || incomplete.MatchString(out) {
				t.Fatalf("the search failed or did not cover all states:\n%s", out)
			}
			t.Log(stateCount.FindString(out))
			for i, rule := range v.rules {
				number := len(v.rules) - i // see common.pml
				out := v.search(t, number)
				if m := violation.FindStringSubmatch(out); m != nil {
					t.Logf("without %s (WITHOUT=%d): a counterexample of %s steps", rule, number, m[1])
				} else {
					t.Errorf("no counterexample without %s: the rule is redundant, or the model does not exercise it\n%s", rule, out)
				}
			}
		})
	}
}

// These patterns match the output of a verifier.
var (
	incomplete = regexp.MustCompile(`Search not completed|too small|out of memory|MEMLIM bound`)
	stateCount = regexp.MustCompile(`\d+ states, stored`)
	violation  = regexp.MustCompile(`pan:1: assertion violated .*\(at depth (\d+)\)`)
)

// These patterns match the source of a model.
var (
	ruleList = regexp.MustCompile(`(?s)mtype = \{(.*?)\};`)
	ruleName = regexp.MustCompile(`(?m)^\t(\w+)`)
)

// verifier is a compiled model.
type verifier struct {
	dir   string
	rules []string // in the order of their declaration
}

func compile(t *testing.T, file string) verifier {
	v := verifier{dir: t.TempDir()}
	if err := os.CopyFS(v.dir, os.DirFS(".")); err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range ruleName.FindAllSubmatch(ruleList.Find(source), -1) {
		v.rules = append(v.rules, string(m[1]))
	}
	if len(v.rules) == 0 {
		t.Fatal("the model declares no rules")
	}
	v.run(t, exec.Command("spin", "-a", file))
	// A breadth-first search finds the shortest counterexample, and finds it early.
	v.run(t, exec.Command("cc", "-w", "-O1", "-DSAFETY", "-DBFS", "-DNOREDUCE", "-DMEMLIM=1024", "-o", "pan", "pan.c"))
	return v
}

// search returns the verifier's report on the model without the given rule, or with all rules for 0.
func (v verifier) search(t *testing.T, without int) string {
	cmd := exec.Command(filepath.Join(v.dir, "pan"), "-n", "-w22")
	cmd.Env = append(os.Environ(), fmt.Sprint("WITHOUT=", without))
	return v.run(t, cmd)
}

func (v verifier) run(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	cmd.Dir = v.dir
	out, err := suite.EndWithParent(cmd).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}
