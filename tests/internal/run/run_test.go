package main

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAPatternThatPicksNoTestFails(t *testing.T) {
	err := run([]string{"-run", "^TestThatDoesNotExist$", "../../../internal/test/port"}, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "no test was run") {
		t.Errorf("error %v", err)
	}
}

func TestReportPrintsWhatFailedAndCounts(t *testing.T) {
	var in, out strings.Builder
	for _, e := range []event{
		{Action: "output", Package: "p", Test: "TestA", Output: "A says\n"},
		{Action: "output", Package: "p", Test: "TestB/sub", Output: "B says\n"},
		{Action: "fail", Package: "p", Test: "TestB/sub"},
		{Action: "pass", Package: "p", Test: "TestA"},
		{Action: "fail", Package: "p", Test: "TestB"},
		{Action: "output", Package: "p", Test: "TestC", Output: "C is skipped\n"},
		{Action: "skip", Package: "p", Test: "TestC"},
		{Action: "output", Package: "p", Test: "TestD", Output: "panic: in D\n"},
		{Action: "output", Package: "p", Output: "FAIL p\n"},
		{Action: "fail", Package: "p"},
	} {
		b, err := json.Marshal(e)
		if err != nil {
			t.Fatal(err)
		}
		in.Write(append(b, '\n'))
	}
	r := report{out: &out}
	if err := r.read(strings.NewReader(in.String())); err != nil {
		t.Fatal(err)
	}
	if want := "B says\nC is skipped\nFAIL p\npanic: in D\n"; out.String() != want {
		t.Errorf("printed %q, want %q", &out, want)
	}
	if r.passed != 1 || r.failed != 2 || r.skipped != 1 {
		t.Errorf("%d passed, %d failed, %d skipped", r.passed, r.failed, r.skipped)
	}
}

func TestTestsOfASuiteAreFound(t *testing.T) {
	dir := t.TempDir()
	src := "package x\nfunc TestOne(t *testing.T) { suite.Long(t) }\nfunc TestTwo(t *testing.T) { for range suite.Rounds(1, 9) {} }\nfunc TestThree(t *testing.T) { suite.Extended(t) }\nfunc TestFour(t *testing.T) {}\n"
	if err := os.WriteFile(filepath.Join(dir, "x_test.go"), []byte(src), 0o644); err != nil {
		t.Fatal(err)
	}
	all, err := find(dir, suites["long"])
	if got := strings.Join(all[dir], " "); err != nil || got != "TestOne TestThree TestTwo" {
		t.Errorf("found %q, %v", got, err)
	}
	if _, err := find(dir, suites["root"]); err == nil {
		t.Error("a suite without tests is no error")
	}
}

func TestFindFollowsHelpers(t *testing.T) {
	dir := t.TempDir()
	for name, src := range map[string]string{
		"a_test.go": `package x
			func TestFunction(t *testing.T) { outer() }
			func TestMethod(t *testing.T) { timer{}.report() }
			func TestUnrelated(t *testing.T) { report(); suite.Long(t) }`,
		"b_test.go": `package x
			func outer() { inner() }
			func inner() { if suite.IsSoak() { outer() } }
			func (timer) report() { inner() }`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(src), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	all, err := find(dir, suites["soak"])
	if got := strings.Join(all[dir], " "); err != nil || got != "TestFunction TestMethod" {
		t.Errorf("found %q, %v", got, err)
	}
}

func TestDirectoriesRestrictASuite(t *testing.T) {
	t.Chdir("../../..")
	err := run([]string{"long", "-timeout", "1m", "./cmd/cached"}, io.Discard)
	if want := "there are no long tests in " + filepath.Join("cmd", "cached"); err == nil || err.Error() != want {
		t.Errorf("error %v, want %q", err, want)
	}
}
