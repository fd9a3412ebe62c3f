// Command bench compares cached with current Redis and Valkey, and with memcached, in interleaved runs on
// one machine. It writes docs/reference/performance.md, docs/reference/performance.json and the figures in the README.
//
//	go run ./tests/bench                            all chapters, 9 rounds: several hours
//	go run ./tests/bench -quick                     3 rounds, less data, without steady and failover
//	go run ./tests/bench -only idle,drift           some chapters; the page keeps the others
//	go run ./tests/bench -only commands -rows ^ZADD some rows, without saving them
//	go run ./tests/bench -headline -earlier OLD     the README's rows and the main goals: under 10 minutes
//	go run ./tests/bench -beside OLD -only spread   compare the clusters of two builds
//	go run ./tests/bench -render                    regenerate the pages from the .json file
//
// Delays between servers need root, for network namespaces: the chapters distance, transactions,
// libraries, jobs and webtier, and some tables of -beside.
//
// The capacity chapter runs only with -corpus, and the chapter earlier only with -earlier.
//
// chapters.go lists the chapters. Each chapter starts and stops its own servers, and is saved when it finishes.
// The command fails at the end if a chapter or a row failed, or if a limit in fullcache.go was missed.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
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
	pairs    int
	quick    bool
	headline bool   // measure the rows of headlineRows, and keep the other rows of their chapters
	traces   string // directory of the traces

	cached, earlier, memcached string // binaries

	peers  string // regular expression that selects the rivals
	rivals []rival
	redis  rival // the current baseline of a chapter that is repeated for each rival

	full     fullCacheOptions
	timed    timedOptions
	equalRAM capacityOptions

	out        string   // path of the page; "" for standard output
	started    []string // chapters of this run so far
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
	if len(os.Args) > 1 && os.Args[1] == relayCommand {
		return runRelay(os.Args[2:])
	}
	var b bench
	var only, pgo, beside string
	var render bool
	flag.IntVar(&b.pairs, "pairs", 0, "interleaved `pairs` of throughput runs; 0: 9, or 3 with -quick or -headline")
	flag.BoolVar(&b.quick, "quick", false, "fewer pairs, fewer keys")
	flag.BoolVar(&b.headline, "headline", false, "measure only the README's rows and those with the main goals, and merge them into the page")
	flag.StringVar(&b.earlier, "earlier", "", "`binary` of an earlier build, for the check that one node and one address have not become slower")
	flag.StringVar(&only, "only", "", "comma-separated `chapters` to run: "+chapterNames())
	flag.StringVar(&b.out, "out", manualPage, "`file` for the page, with raw results in a .json file next to it; if empty, print all results")
	flag.StringVar(&b.cached, "cached", "", "`binary` to measure (default: build ./cmd/cached)")
	flag.StringVar(&b.traces, "traces", cmp.Or(os.Getenv("CACHED_TRACES"), "../shared/traces"), "`directory` of the cache traces, relative to the module")
	flag.StringVar(&b.report.Note, "note", "", "`text` to show with the chapters of this run, such as what else the machine was doing")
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
	for _, binary := range []*string{&b.cached, &b.earlier} {
		if abs, err := filepath.Abs(*binary); *binary != "" && err == nil { // servers start in other directories
			*binary = abs
		}
	}
	if b.timed.rows != nil {
		b.out = ""
	} else if b.headline {
		b.timed.rows = headlineRows
	}
	if b.headline {
		only = cmp.Or(only, b.headlineChapters())
	}
	if b.pairs == 0 {
		b.pairs = map[bool]int{true: 3, false: 9}[b.quick || b.headline]
	}
	if err := b.find(); err != nil {
		return err
	}
	if pgo != "" {
		return b.record(pgo)
	}
	_ = suite.RaiseOpenFiles(65536) // for ten thousand connections; the idle chapter tells when it is too low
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
	selected, err := b.selectChapters(only)
	if err != nil {
		return err
	}
	b.report.Took, b.report.Machine = took{}, b.machine()
	if err = b.runChapters(selected); b.out == "" && b.timed.rows == nil {
		fmt.Print(b.report.allResults())
	}
	return err
}

// checkpoint merges the results so far into the saved report, so that an interrupted run keeps them.
func (b *bench) checkpoint() error {
	if b.out == "" {
		return nil
	}
	saving.Lock()
	defer saving.Unlock()
	r := b.report
	r.Rows, r.Skipped, r.Took = slices.Clone(r.Rows), slices.Clone(r.Skipped), maps.Clone(r.Took)
	complete := slices.DeleteFunc(slices.Clone(b.started), b.measuresPart)
	r.Rows = slices.DeleteFunc(r.Rows, func(w row) bool { return b.measuresPart(w.Chapter) })
	if err := r.keepOthers(b.out, strings.Join(complete, ",")); err != nil {
		return err
	}
	for _, w := range b.report.Rows {
		if b.measuresPart(w.Chapter) {
			w.Remeasured = &remeasurement{b.report.Took[w.Chapter], b.report.Machine}
			r.replace(w)
		}
	}
	return r.save(b.out)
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
	if b.memcached, err = exec.LookPath("memcached"); err != nil {
		return fmt.Errorf("%w; run `make peers`", err)
	}
	if b.rivals, err = findRivals(b.peers); err != nil {
		return err
	}
	if b.cached != "" {
		return nil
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
