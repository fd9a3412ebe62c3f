package clients

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// outcomes are what went wrong in the tests of each name, "" for nothing.
type outcomes map[string][]string

// worlds are what tests of others run against.
var worlds = []string{"single", "cluster"}

// expectation is a test of others, or several, that fails here for a reason.
type expectation struct {
	text  string
	names *regexp.Regexp
	met   bool
}

// expected reads which tests fail in a world. A file has reasons, and below each, indented, the
// names of tests; * stands for any text. A reason may begin with the one world that it holds for.
func expected(t *testing.T, file, world string) []*expectation {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", file))
	if err != nil {
		t.Fatal(err)
	}
	var all []*expectation
	holds := false
	for line := range strings.Lines(string(text)) {
		line = strings.TrimRight(line, "\n")
		name, indented := strings.CutPrefix(line, "\t")
		switch {
		case line == "" || line[0] == '#':
		case !indented:
			only, _, limited := strings.Cut(line, ": ")
			holds = !limited || only == world || !slices.Contains(worlds, only)
		case holds:
			names := strings.ReplaceAll(regexp.QuoteMeta(name), `\*`, ".*")
			all = append(all, &expectation{text: name, names: regexp.MustCompile("^" + names + "$")})
		}
	}
	return all
}

// judgeOutcomes compares outcomes with what is expected: each test fails that is listed, and no other.
// A failed test is retried once, by again, only if it is listed as timing-sensitive.
func judgeOutcomes(t *testing.T, got outcomes, want, timingSensitive []*expectation, again func(names []string) outcomes) {
	t.Helper()
	failed, passed := unexpected(t, got, want)
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		if slices.ContainsFunc(timingSensitive, func(x *expectation) bool { return x.names.MatchString(name) }) {
			t.Logf("retrying timing-sensitive test %s: %s", name, failed[name])
			if _, n := unexpected(t, again([]string{name}), want); n == 1 {
				delete(failed, name)
				passed++
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		t.Errorf("%s: %s", name, failed[name])
	}
	for _, x := range want {
		if !x.met {
			t.Errorf("%s: listed as a failure, and no test of that name was run", x.text)
		}
	}
	t.Logf("%d tests passed, %d failed as expected", passed, len(got)-passed-len(failed))
}

// unexpected returns what failed and is not listed, and how many passed.
func unexpected(t *testing.T, got outcomes, want []*expectation) (failed map[string]string, passed int) {
	t.Helper()
	failed = map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(got)) {
		listed := false
		for _, x := range want {
			if x.names.MatchString(name) {
				listed, x.met = true, true
			}
		}
		for _, fault := range got[name] {
			switch {
			case listed && fault == "":
				t.Errorf("%s: listed as a failure, and passes", name)
			case !listed && fault != "":
				failed[name] = fault
			}
		}
		if !slices.ContainsFunc(got[name], func(fault string) bool { return fault != "" }) {
			passed++
		}
	}
	return failed, passed
}
