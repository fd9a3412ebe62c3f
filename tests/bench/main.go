// Command bench compares cached with current Redis and Valkey, in interleaved runs on
// one machine. It writes docs/reference/performance.md, docs/reference/performance.json and the figures in the README.
//
//	go run ./tests/bench                            the chapters that measure speed: about 35 minutes
//	go run ./tests/bench -only counts -corpus DIRS  the chapters that count bytes, keys and hits
//	go run ./tests/bench -only tls,jobs             some chapters; the page keeps the others
//	go run ./tests/bench -only commands -rows ^ZADD some rows, without saving them
//	go run ./tests/bench -beside OLD -only spread   compare the clusters of two builds
//	go run ./tests/bench -render                    regenerate the pages from the .json file
//
// Delays between servers need root, for network namespaces: the chapters distance, libraries
// and jobs, and some tables of -beside. The throttled disks of the chapter production need root too.
//
// chapters.go lists the chapters. Each chapter starts and stops its own servers, and is saved when it finishes.
// The command fails at the end if a chapter or a row failed, or if a limit in fullcache.go was missed.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

// bench is one run.
type bench struct {
	pairs  int
	quick  bool
	traces string // directory of the traces

	cached, commit string // the binary, and the commit that it was built from

	peers  string // regular expression that selects the rivals
	rivals []rival

	full     fullCacheOptions
	timed    timedOptions
	equalRAM capacityOptions

	out        string   // path of the page; "" for standard output
	violations []string // errors and missed limits that make the run fail

	report report
}

// saving is held while results are saved. An interrupt keeps it, so that the failures it causes are not saved.
var saving sync.Mutex

func main() {
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-interrupted
		saving.Lock()
		peer.KillAll()
		closeClusters()
		os.Exit(1)
	}()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run() error {
	var b bench
	var only, pgo, beside string
	var render bool
	flag.IntVar(&b.pairs, "pairs", 0, "number of interleaved `rounds` (default: 3 to 7, depending on the chapter; for -beside, 9, or 3 with -quick)")
	flag.BoolVar(&b.quick, "quick", false, "-beside, ordering: fewer rounds and requests")
	flag.StringVar(&only, "only", "", "comma-separated `chapters` to run: the groups speed (default) and counts, or "+chapterNames())
	flag.StringVar(&b.out, "out", manualPage, "`file` for the page, with raw results in a .json file next to it; if empty, print all results")
	flag.StringVar(&b.cached, "cached", "", "`binary` to measure (default: build ./cmd/cached)")
	flag.StringVar(&b.traces, "traces", cmp.Or(os.Getenv("CACHED_TRACES"), "../shared/traces"), "`directory` of the cache traces, relative to the module")
	flag.StringVar(&b.commit, "commit", "", "`commit` that -cached was built from, for the page")
	flag.StringVar(&pgo, "pgo", "", "measure nothing, and write the profile that cmd/cached is to be built by to this `file`")
	flag.StringVar(&beside, "beside", "", "write no page, and compare clusters of -cached with those of this `program`; -only takes "+buildTableNames())
	flag.BoolVar(&render, "render", false, "measure nothing, and write the table and README's headline figures from the last run's .json")
	flag.StringVar(&b.peers, "peers", "", "use only the baselines that match this `regexp`; their names look like \"Redis 8.8\" and \"Valkey 9.1 with io-threads 2\"")
	b.full.registerFlags()
	b.timed.registerFlags()
	b.equalRAM.registerFlags()
	flag.Parse()
	if render {
		return renderAgain(b.out)
	}
	if b.timed.webRun <= 0 || b.timed.appRun <= 0 {
		return fmt.Errorf("-web-run is %s and -app-run is %s; set positive durations", b.timed.webRun, b.timed.appRun)
	}
	if abs, err := filepath.Abs(b.cached); b.cached != "" && err == nil { // servers start in other directories
		b.cached = abs
	}
	if b.timed.rows != nil {
		b.out = ""
	}
	if b.pairs = max(b.pairs, 0); b.pairs == 0 && beside != "" {
		b.pairs = map[bool]int{true: 3, false: 9}[b.quick]
	}
	if err := b.find(); err != nil {
		return err
	}
	if pgo != "" {
		return b.record(pgo)
	}
	_ = suite.RaiseOpenFiles(65536) // the tls chapter fails if the limit is too low
	var err error
	if beside != "" {
		err = b.compareBuilds(beside, only)
	} else {
		err = b.measureChapters(only)
	}
	if err == nil && len(b.violations) > 0 {
		err = fmt.Errorf("failures and missed limits:\n  %s", strings.Join(b.violations, "\n  "))
	}
	return err
}

func (b *bench) measureChapters(only string) error {
	selected, err := selectChapters(only)
	if err != nil {
		return err
	}
	if b.out != "" && b.commit == "" {
		return errors.New(`the page must name the commit that was measured; set -commit, or -out "" to save nothing`)
	}
	b.runChapters(selected)
	return nil
}

// find looks for the programs, builds ours, and goes to the module's folder.
func (b *bench) find() error {
	root, err := peer.Root()
	if err != nil {
		return err
	}
	if err := os.Chdir(root); err != nil {
		return err
	}
	if b.rivals, err = findRivals(b.peers); err != nil {
		return err
	}
	if b.cached != "" {
		return nil
	}
	if head, err := exec.Command("git", "rev-parse", "--short", "HEAD").Output(); err == nil && b.commit == "" {
		b.commit = strings.TrimSpace(string(head))
		if exec.Command("git", "diff", "--quiet", "HEAD", "--", "*.go", "*.pgo", "go.mod").Run() != nil {
			b.commit += " with local changes"
		}
	}
	dir := filepath.Join(os.TempDir(), "cached-bench")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	b.cached, err = peer.Build(root, dir)
	return err
}

// chosen tells whether -only lets a chapter or a table run.
func chosen(only, name string) bool {
	return only == "" || slices.Contains(strings.Split(only, ","), name)
}
