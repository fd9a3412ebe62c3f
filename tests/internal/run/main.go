// Run runs some of the tests, and fails when there were none:
//
//	go run ./tests/internal/run long                                # those that call suite.Long, Extended, Rounds or Generated
//	go run ./tests/internal/run long ./client ./server              # the same, in these directories only
//	go run ./tests/internal/run root                                # those that call suite.Root
//	go run ./tests/internal/run applications                        # those that call suite.Applications
//	go run ./tests/internal/run soak                                # those that call suite.IsSoak
//	go run ./tests/internal/run -run TestChaos ./tests/chaos        # any others: flags and packages of go test
//
// It prints what failed, a line a package, and the outcome. With -v it prints everything.
package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/cachedserver/cached/internal/test/suite"
)

func main() {
	suite.FollowParent() // go run, which forwards no signal
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "tests/internal/run:", err)
		os.Exit(1)
	}
}

func run(args []string, to io.Writer) error {
	if len(args) == 0 {
		return errors.New("usage: go run ./tests/internal/run long | root | applications | clients | soak | FLAGS PACKAGES, with the flags of go test")
	}
	title, env := "tests", os.Environ()
	if calls, ok := suites[args[0]]; ok {
		picked, err := find(".", calls)
		if err != nil {
			return err
		}
		title, env = args[0]+" tests", append(env, "TESTS="+args[0])
		flags, dirs := splitDirectories(args[1:])
		if len(dirs) > 0 {
			maps.DeleteFunc(picked, func(dir string, _ []string) bool { return !slices.Contains(dirs, dir) })
			if len(picked) == 0 {
				return fmt.Errorf("there are no %s in %s", title, strings.Join(dirs, ", "))
			}
		}
		args = append(flags, picked.args()...)
	}
	cmd := suite.EndWithParent(exec.Command("go", append([]string{"test", "-json", "-count=1"}, args...)...))
	cmd.Env, cmd.Stderr = env, os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	// An interrupt reaches go test, too, which ends in order: what it says is still read.
	signal.Notify(make(chan os.Signal, 1), os.Interrupt, syscall.SIGQUIT)
	if err := cmd.Start(); err != nil {
		return err
	}
	r := report{out: to, all: slices.Contains(args, "-v")}
	if err := r.read(out); err != nil {
		return err
	}
	err = cmd.Wait()
	r.summary()
	fmt.Fprintf(to, "%s: %d passed, %d failed, %d skipped\n", title, r.passed, r.failed, r.skipped)
	if err == nil && r.passed == 0 {
		err = errors.New("no test was run")
	}
	return err
}

// splitDirectories separates the trailing arguments that start with ./ from the flags before them.
func splitDirectories(args []string) (flags, dirs []string) {
	end := len(args)
	for ; end > 0 && strings.HasPrefix(args[end-1], "./"); end-- {
		dirs = append(dirs, filepath.Clean(args[end-1]))
	}
	return args[:end:end], dirs
}
