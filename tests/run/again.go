package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/cachedserver/cached/tests/suite"
)

// again runs once more what failed by a log of go test, with flags of go test. A test that
// passes now depends on the machine: it is named, and is no failure. A crash or a data race
// is a failure at once.
func again(log string, flags []string, to io.Writer) error {
	f, err := os.Open(log)
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // it was only read
	failed, err := failures(f)
	if err != nil {
		return err
	}
	if len(failed) == 0 {
		return errors.New("the log names no package that failed")
	}
	var still []string
	for _, pkg := range slices.Sorted(maps.Keys(failed)) {
		args := append([]string{"test", "-count=1"}, flags...)
		what := pkg
		if names := failed[pkg]; len(names) > 0 {
			args = append(args, "-run", "^("+strings.Join(names, "|")+")$")
			what += " " + strings.Join(names, " ")
		}
		cmd := suite.EndWithParent(exec.Command("go", append(args, pkg)...))
		var said strings.Builder
		cmd.Stdout, cmd.Stderr = io.MultiWriter(to, &said), to
		if cmd.Run() != nil || strings.Contains(said.String(), "[no tests to run]") { // nothing was shown
			still = append(still, what)
			continue
		}
		fmt.Fprintf(to, "passed the second time: %s\n", what)
	}
	if len(still) > 0 {
		return fmt.Errorf("failed twice: %s", strings.Join(still, "; "))
	}
	return nil
}

// failures reads which tests of which packages failed. A package without a name of a test
// failed as a whole: it did not compile or ran out of time. A crash or a data race is an error.
func failures(log io.Reader) (map[string][]string, error) {
	failed := map[string][]string{}
	var names []string
	lines := bufio.NewReader(log)
	for {
		line, err := lines.ReadString('\n')
		if name, ok := strings.CutPrefix(line, "--- FAIL: "); ok {
			name, _, _ = strings.Cut(name, " ")
			names = append(names, name)
		}
		if strings.HasPrefix(line, "panic: test timed out") {
			names = append(names, whole)
		} else if crash.MatchString(line) {
			return nil, fmt.Errorf("not run again, since the load of a machine does not explain this: %s", strings.TrimSpace(line))
		}
		if rest, ok := strings.CutPrefix(line, "FAIL\t"); ok {
			pkg, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
			pkg, _, _ = strings.Cut(pkg, "\t")
			failed[pkg] = append(failed[pkg], names...)
			names = nil
		}
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
	}
	for pkg, names := range failed {
		if slices.Contains(names, whole) {
			failed[pkg] = nil
		} else {
			slices.Sort(names)
			failed[pkg] = slices.Compact(names)
		}
	}
	return failed, nil
}

// crash matches the first line of a panic, of a fatal error and of a report of the race detector.
var crash = regexp.MustCompile(`^(panic: |fatal error: |WARNING: DATA RACE)`)

// whole stands for all tests of a package.
const whole = ""
