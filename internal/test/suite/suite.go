// Package suite lets tests say which run they belong to. `go test ./...` runs what ends
// soon and needs no rights; the variable TESTS asks for more:
//
//	TESTS=long   tests that take long, and all rounds of the others (make test-long)
//	TESTS=root   tests that need root, as for network namespaces, with all rounds (make test-root)
//	TESTS=applications  those of applications that others wrote (make applications)
//	TESTS=clients  clients' own tests in further worlds (make clients)
//	TESTS=soak   long ones, with new seeds, and with judgement of times (make soak)
//
// `go run ./tests/internal/run long` finds the tests that call Long, Extended, Rounds or Generated, and runs only them:
// call these functions in the test itself, not in a helper. A process that has this
// package ends when the go command that started it does, however that ended.
package suite

import (
	"flag"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"testing"
)

// variable names the run that is asked for.
const variable = "TESTS"

// Long skips the test unless long tests are asked for.
func Long(t testing.TB) {
	t.Helper()
	if !IsLong() {
		t.Skip("takes long: make test-long runs it")
	}
}

// Extended skips the test unless long tests are asked for, or the race detector watches: it is
// for tests that `go test ./...` has no time for, and that find races.
func Extended(t testing.TB) {
	t.Helper()
	if !IsLong() && !raceDetector {
		t.Skip("go test ./... has no time for it: make test-long and make race run it")
	}
}

// Root skips the test unless those that need root are asked for. It fails, then, if the
// process is not root.
func Root(t testing.TB) {
	t.Helper()
	if os.Getenv(variable) != "root" {
		t.Skip("needs root: make test-root runs it")
	}
	if os.Geteuid() != 0 {
		t.Fatal("needs root")
	}
}

// Applications skips the test unless those of applications that others wrote are asked for.
func Applications(t testing.TB) {
	t.Helper()
	if os.Getenv(variable) != "applications" {
		t.Skip("runs an application that others wrote: make applications runs it")
	}
}

// Clients skips the test unless those are asked for that clients are tested with.
func Clients(t testing.TB) {
	t.Helper()
	if os.Getenv(variable) != "clients" {
		t.Skip("runs a client's own tests: make clients runs it")
	}
}

// Rounds returns how often a test repeats something: few times, or many where long tests
// are asked for, or those that need root.
func Rounds(few, many int) int {
	if IsLong() || os.Getenv(variable) == "root" {
		return many
	}
	return few
}

// Generated returns how many random cases a test runs: few in the fast tests, a quarter of full in the
// long tests, and full at night.
func Generated(few, full int) int { return Rounds(few, Nightly(max(few, full/4), full)) }

// Nightly returns full if the variable NIGHTLY is set or `make soak` runs, and otherwise brief.
func Nightly(brief, full int) int {
	if os.Getenv("NIGHTLY") != "" || IsSoak() {
		return full
	}
	return brief
}

// IsLong reports whether long tests are asked for.
func IsLong() bool { return os.Getenv(variable) == "long" || IsSoak() }

// IsSoak reports whether `make soak` runs.
func IsSoak() bool { return os.Getenv(variable) == "soak" }

// CollectSeldom has garbage collected a quarter as often, unless GOGC says how often: for
// packages whose tests make much garbage and keep little, a tenth of their processor time or
// more. A test that counts memory runs alone.
func CollectSeldom() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}

// Waiting has three times as many parallel tests run at once as there are processors: for
// packages whose tests wait most of the time. TestMain calls it; -parallel overrides it.
//
// The longer suites run half as many. Their clusters are under load, and would otherwise get so little CPU
// time that they hold elections and report slow nodes.
func Waiting() {
	parallel := 3 * runtime.GOMAXPROCS(0)
	if os.Getenv(variable) != "" {
		parallel /= 2
	}
	if err := flag.Set("test.parallel", strconv.Itoa(parallel)); err != nil {
		panic(err)
	}
}
