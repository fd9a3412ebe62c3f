// Command bench measures cached beside its peers, redis-server and memcached,
// in one interleaved run on one machine, and writes docs/benchmarks.md and .json.
//
//	go run ./tests/bench                    everything, 9 pairs: about three hours
//	go run ./tests/bench -quick             3 pairs, smaller data, without steady and failover
//	go run ./tests/bench -only idle,drift   some chapters; the page keeps the others
//	go run ./tests/bench -beside OLD        clusters of two builds, for whoever changes something
//	go run ./tests/bench -render            no measurement: the pages anew from the .json
//
// Delays between servers need root, for network namespaces: the chapters distance and transactions, and
// some tables of -beside.
//
// Each chapter is a file: headline, steady, failover, throughput, families, documents, scripts, idle, perkey, drift, stalls, large, sdk, trace,
// cluster (with distance), transactions, ordering, durable, idlenodes, join, mirrors. A chapter starts the servers it needs and ends them; what it finds are rows of
// one table, each with our figure, the peer's, and the target if the project
// has set one. Results are saved after each chapter. The steady and failover chapters also make
// the command fail if a limit in fullcache.go is missed.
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
	"syscall"
	"time"

	"github.com/cachedserver/cached/tests/peer"
	"github.com/cachedserver/cached/tests/suite"
)

// bench is one run.
type bench struct {
	pairs  int
	quick  bool
	traces string // folder of the traces

	cached, redis, memcached, redisBenchmark string // programs

	full fullCacheOptions

	out        string   // path of the page; "" for standard output
	started    []string // chapters of this run so far
	violations []string // missed limits that make the run fail

	report report
}

type chapter struct {
	name string
	run  func(*bench) error
}

// chapters returns all chapters in the order in which they run and appear on the page.
func chapters() []chapter {
	return []chapter{
		{headlineChapter, (*bench).headline},
		{"steady", (*bench).steady},
		{"failover", (*bench).failover},
		{"throughput", (*bench).throughput},
		{"families", (*bench).families},
		{"documents", (*bench).documents},
		{"scripts", (*bench).scripts},
		{"idle", (*bench).idle},
		{"perkey", (*bench).perKey},
		{"drift", (*bench).drift},
		{"stalls", (*bench).stalls},
		{"large", (*bench).large},
		{"sdk", (*bench).sdk},
		{"trace", (*bench).trace},
		{"cluster", (*bench).cluster},
		{"distance", (*bench).distance},
		{"transactions", (*bench).transactions},
		{"ordering", (*bench).ordering},
		{"durable", (*bench).durableWrites},
		{"idlenodes", (*bench).idleNodes},
		{"join", (*bench).join},
		{"mirrors", (*bench).mirrors},
		{"unmirrored", (*bench).besideMirror},
	}
}

func main() {
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-interrupted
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
	flag.IntVar(&b.pairs, "pairs", 0, "interleaved `pairs` of throughput runs; 0: 9, or 3 with -quick")
	flag.BoolVar(&b.quick, "quick", false, "fewer pairs, fewer keys")
	flag.StringVar(&only, "only", "", "comma-separated `chapters` to run: "+chapterNames())
	flag.StringVar(&b.out, "out", "docs/benchmarks.md", "`file` for the page, with raw results in a .json file next to it; if empty, print the page")
	flag.StringVar(&b.cached, "cached", "", "`binary` to measure (default: build ./cmd/cached)")
	flag.StringVar(&b.traces, "traces", cmp.Or(os.Getenv("CACHED_TRACES"), "../shared/traces"), "`directory` of the cache traces, relative to the module")
	flag.StringVar(&b.report.Note, "note", "", "`text` for the head of the page, such as what else the machine was doing; with -only, for these chapters")
	flag.StringVar(&pgo, "pgo", "", "measure nothing, and write the profile that cmd/cached is to be built by to this `file`")
	flag.StringVar(&beside, "beside", "", "write no page, and compare clusters of -cached with those of this `program`; -only takes "+buildTableNames())
	flag.BoolVar(&render, "render", false, "measure nothing, and write the table and README's headline figures from the last run's .json")
	b.full.registerFlags()
	flag.Parse()
	if render {
		return renderAgain(b.out)
	}
	if b.pairs == 0 {
		b.pairs = map[bool]int{true: 3, false: 9}[b.quick]
	}
	if err := b.find(); err != nil {
		return err
	}
	if pgo != "" {
		return b.record(pgo)
	}
	_ = suite.RaiseOpenFiles(65536) // for ten thousand connections; the idle chapter tells when it is too low
	if beside != "" {
		return b.compareBuilds(beside, only)
	}
	b.report.Took, b.report.Machine = took{}, b.machine()
	if err := b.runChapters(only); err != nil {
		return err
	}
	if only != "" {
		if err := b.report.keepOthers(b.out, only); err != nil {
			return err
		}
	}
	if err := b.report.write(b.out, &b); err != nil {
		return err
	}
	if len(b.violations) > 0 {
		return fmt.Errorf("limits missed:\n  %s", strings.Join(b.violations, "\n  "))
	}
	return nil
}

// checkpoint merges the results so far into the saved report, so that an interrupted run keeps them.
func (b *bench) checkpoint() error {
	if b.out == "" {
		return nil
	}
	r := b.report
	r.Rows, r.Skipped, r.Took = slices.Clone(r.Rows), slices.Clone(r.Skipped), maps.Clone(r.Took)
	if err := r.keepOthers(b.out, strings.Join(b.started, ",")); err != nil {
		return err
	}
	return r.write(b.out, b)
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
	for name, to := range map[string]*string{"redis-server": &b.redis, "redis-benchmark": &b.redisBenchmark, "memcached": &b.memcached} {
		path, err := exec.LookPath(name)
		if err != nil {
			return fmt.Errorf("%s is not installed; `make peers` does it (apt-get install redis-server redis-tools memcached)", name)
		}
		*to = path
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

func (b *bench) runChapters(only string) error {
	if chosen(only, "distance") || chosen(only, "transactions") {
		if err := checkNamespaces(); err != nil {
			return fmt.Errorf("%w; or leave out the chapters distance and transactions, with -only", err)
		}
	}
	for name := range strings.SplitSeq(only, ",") {
		if _, known := sections[name]; !known && only != "" {
			return fmt.Errorf("unknown chapter %q; choose from %s", name, chapterNames())
		}
	}
	for _, c := range chapters() {
		if !chosen(only, c.name) || b.quick && only == "" && (c.name == "steady" || c.name == "failover") {
			continue
		}
		fmt.Printf("== %s\n", c.name)
		b.started = append(b.started, c.name)
		start := time.Now()
		if err := c.run(b); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		b.report.Took[c.name] = fmt.Sprintf("%s with %d pairs on %s", time.Since(start).Round(time.Second), b.pairs, start.UTC().Format(time.DateOnly))
		if err := b.checkpoint(); err != nil {
			return err
		}
	}
	return nil
}

func chapterNames() string {
	var names []string
	for _, c := range chapters() {
		names = append(names, c.name)
	}
	return strings.Join(names, ",")
}
