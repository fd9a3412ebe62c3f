package main

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestFailuresAreReadFromALog(t *testing.T) {
	const log = `--- FAIL: TestB (0.00s)
    --- FAIL: TestB/sub (0.00s)
        x_test.go:3: text
--- FAIL: TestA (0.10s)
FAIL
FAIL	m/one	0.2s
ok  	m/two	0.1s
--- FAIL: TestC (0.00s)
panic: test timed out after 10m0s
FAIL	m/three	600.0s
FAIL	m/four [build failed]
FAIL
`
	got, err := failures(strings.NewReader(log))
	want := map[string][]string{"m/one": {"TestA", "TestB"}, "m/three": nil, "m/four": nil}
	if err != nil || !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("%q, %v, want %q", got, err, want)
	}
}

func TestACrashIsNotRunAgain(t *testing.T) {
	for _, line := range []string{"panic: runtime error: index out of range", "fatal error: concurrent map writes", "WARNING: DATA RACE"} {
		_, err := failures(strings.NewReader(line + "\n--- FAIL: TestA (0.10s)\nFAIL\tm/one\t0.2s\n"))
		if err == nil || !strings.Contains(err.Error(), line) {
			t.Errorf("%s: the error is %v", line, err)
		}
	}
}
