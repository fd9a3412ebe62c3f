// Seeded runs the go command with a runtime whose every choice follows from a seed:
//
//	GROUP_SEED=7 go run ./tests/internal/seeded test ./cluster/group -run TestShortHistories
//
// A simulated network (cluster/bus/sim) seeds it. What runs on it then happens again
// in the same order each time: which goroutine runs next, which case of a select is
// taken, in which order a map is walked, and what math/rand says. Virtual time and a network
// with seeded delays alone are not enough: of nine failures put in on purpose, 32 of 72
// replays failed again without this runtime, and all do with it.
//
// Go itself stays as it is: the changes are an overlay (go build -overlay). One goroutine runs
// at a time; garbage is not collected and the real clock not read meanwhile.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// An edit replaces the one place in a file of Go's library that says old.
type edit struct{ file, old, new string }

var edits = []edit{
	{"runtime/rand.go", "// mrandinit initializes", `// What a seed decides in a bubble of testing/synctest: turn is the state of a generator
// (splitmix64), habit stays.
var turn, habit uint64

// Reseed begins all that is left to chance in bubbles anew.
func Reseed(seed uint64) {
	turn = seed
	habit = chance()
}

//go:nosplit
//go:linkname chance
func chance() uint64 {
	turn += 0x9e3779b97f4a7c15
	x := turn
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// mrandinit initializes`},
	// The runtime asks for random numbers also where nothing depends on them, and how often is
	// up to its caches. So what decides has numbers of its own: which case of a select,
	{"runtime/select.go", "j := cheaprandn(uint32(norder + 1))", `j := uint32(0)
		if gp.bubble != nil {
			j = uint32(chance() % uint64(norder+1))
		} else {
			j = cheaprandn(uint32(norder + 1))
		}`},
	// which timer of the same instant,
	{"runtime/time.go", "t.rand = cheaprand()", "t.rand = uint32(chance())"},
	// what a program draws,
	{"math/rand/rand.go", "//go:linkname runtime_rand runtime.rand", "//go:linkname runtime_rand runtime.chance"},
	{"math/rand/v2/rand.go", "//go:linkname runtime_rand runtime.rand", "//go:linkname runtime_rand runtime.chance"},
	{"os/tempfile.go", "//go:linkname runtime_rand runtime.rand", "//go:linkname runtime_rand runtime.chance"},
	{"crypto/internal/sysrand/rand.go", "\tif err := read(b); err != nil || testingOnlyFailRead {", `	for i := range b {
		b[i] = byte(chance())
	}
	if testingOnlyFailRead {
		var err error`},
	{"crypto/internal/sysrand/rand.go", "var testingOnlyFailRead bool", "var testingOnlyFailRead bool\n\n//go:linkname chance runtime.chance\nfunc chance() uint64"},
	// and who is next of those that can go on. (Without the watch below, nobody may always go first.)
	{"runtime/proc.go", "if !haveSysmon && next {", "if next && (gp.bubble == nil || chance()&1 == 0) {"},
	// Whoever yields is next when nobody else can go on, not at each 61st turn: the runtime's own
	// goroutines, which go by the real clock, have turns, too.
	{"runtime/proc.go", "if pp.schedtick%61 == 0 && !sched.runq.empty() {", "if false {"},
	// Nobody looks at the clock to take the processor from a goroutine,
	{"runtime/proc.go", `const haveSysmon = GOARCH != "wasm"`, `const haveSysmon = false`},
	// or to see how long it has waited for a mutex.
	{"runtime/sema.go", "func internal_sync_nanotime() int64 {\n\treturn nanotime()", "func internal_sync_nanotime() int64 {\n\treturn 1"},
	// Maps are walked in the order that keys and seed give.
	{"runtime/rand.go", "\tmp := getg().m\n\tc := &mp.chacha8\n", "\tif getg().bubble != nil {\n\t\treturn habit\n\t}\n\tmp := getg().m\n\tc := &mp.chacha8\n"},
	{"runtime/rand.go", "\tglobalRand.state.Init(*seed)\n", "\t*seed = [32]byte{1}\n\tglobalRand.state.Init(*seed)\n"},
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			os.Exit(exit.ExitCode())
		}
		fmt.Fprintln(os.Stderr, "seeded:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) == 0 {
		return errors.New("usage: go run ./tests/internal/seeded test [flags of go test]")
	}
	dir, err := os.MkdirTemp("", "seeded")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	overlay, err := write(dir)
	if err != nil {
		return err
	}
	c := exec.Command("go", append([]string{args[0], "-overlay", overlay, "-tags", "seeded"}, args[1:]...)...)
	c.Stdin, c.Stdout, c.Stderr = os.Stdin, os.Stdout, os.Stderr
	return c.Run()
}

// write puts the edited files into dir and returns the file that has go use them.
func write(dir string) (string, error) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return "", err
	}
	edited, replace := map[string]string{}, map[string]string{}
	for _, e := range slices.Concat(edits, processEdits) {
		from := filepath.Join(strings.TrimSpace(string(root)), "src", filepath.FromSlash(e.file))
		if edited[e.file] == "" {
			b, err := os.ReadFile(from)
			if err != nil {
				return "", err
			}
			edited[e.file] = string(b)
		}
		if n := strings.Count(edited[e.file], e.old); n != 1 {
			return "", fmt.Errorf("%s has %d places that say %q; the edits are for Go 1.27, use that", from, n, e.old)
		}
		edited[e.file] = strings.Replace(edited[e.file], e.old, e.new, 1)
		replace[from] = filepath.Join(dir, strings.ReplaceAll(e.file, "/", "_"))
	}
	for name, text := range edited {
		if err := os.WriteFile(filepath.Join(dir, strings.ReplaceAll(name, "/", "_")), []byte(text), 0o644); err != nil {
			return "", err
		}
	}
	b, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, b, 0o644)
}
