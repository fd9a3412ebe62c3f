package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/cachedserver/cached/cmd/internal/progress"
	"github.com/cachedserver/cached/eviction/sim"
	"github.com/cachedserver/cached/internal/errtext"

	"github.com/spf13/cobra"
)

// simulation is what the command line asks for.
type simulation struct {
	traces   []string
	plan     sim.Plan
	output   *choice
	plot     string // file, or empty
	policies string
	plain    bool
	warmup   int // percent
	given    func(flag string) bool
	notes    io.Writer
}

func newSimulateCommand() *cobra.Command {
	var s simulation
	cmd := &cobra.Command{
		Use:   "simulate TRACE...",
		Short: "Compare eviction policies by replaying request traces",
		Long: `Replay request traces against caches of several sizes. The report shows the hit ratio of each
eviction policy and of the theoretical optimum (Belady's algorithm, shown as "min").

A trace is a plain or gzipped file. Record one with "cached trace", or save the output of
"redis-cli MONITOR". For a sampled recording, give the sizes of the whole cache.

You can also write a trace yourself, with one request per line. A line contains either only a
key, or "key,size[,ttl-seconds,op]". The op field is "g" or "get" for a read, and "s" or "set"
for a write. A read that misses stores the value. The ARC paper's .lis traces (first block,
number of blocks, ...) also work, as do tables exported from spreadsheets.
A header row can name the columns key, size, ttl, op and timestamp in any order. Other
columns are ignored.`,
	}
	f := cmd.Flags()
	sizes := f.String("sizes", "0.1%,1%,10%,25%", "`list` of cache sizes; each is a percentage of the keys (1%), a number of entries (5000) or a memory size (8mb)")
	f.StringVar(&s.policies, "policies", "", "`list` of "+strings.Join(sim.Policies(), ", ")+" (default all; the ttl policy is included only if the trace has TTLs)")
	s.output = addOutput(f, "table", "text", "json", "markdown")
	f.StringVar(&s.plot, "plot", "", ".svg or .png `file` for a plot of the miss ratio curves")
	f.BoolVar(&s.plain, "plain", false, "ignore TTLs and treat writes as reads")
	f.Int64Var(&s.plan.Setup.Overhead, "overhead", 45, "memory overhead per entry, in `bytes`; applies only when the cache size is a memory size, such as 8mb; 0 by default for a file from cached trace")
	f.IntVar(&s.warmup, "warmup", 0, "`percent` of the trace that fills the cache before hits are counted (default 50 for a file from cached trace, otherwise 0)")
	f.IntVar(&s.plan.Setup.Instances, "instances", 1, "`number` of cache shards; each shard evicts independently, as in the server")
	f.IntVar(&s.plan.Setup.Rate, "rate", sim.DefaultRate, "simulated `requests` per second; determines when TTLs expire if the trace has no timestamps")
	f.Uint64Var(&s.plan.Setup.Seed, "seed", 1, "random seed (a `number`) for the eviction policies")
	cmd.RunE = func(cmd *cobra.Command, traces []string) (err error) {
		s.traces, s.given, s.notes = traces, f.Changed, cmd.ErrOrStderr()
		if s.plan.Sizes, err = sim.ParseSizes(strings.Join(splitList(*sizes), ",")); err != nil {
			return usageError(err.Error())
		}
		if err := s.check(); err != nil {
			return usageError(err.Error())
		}
		return s.run(cmd.OutOrStdout(), newProgress(cmd.ErrOrStderr()))
	}
	return cmd
}

func (s *simulation) check() error {
	if len(s.traces) == 0 {
		return errors.New("no trace specified: name a file with one request per line; see cached simulate --help")
	}
	if form := s.plotForm(); s.plot != "" && form != "svg" && form != "png" {
		return fmt.Errorf("--plot requires a file name ending in .svg or .png, not %q", s.plot)
	}
	if s.warmup < 0 || s.warmup > 99 {
		return errors.New("--warmup must be between 0 and 99")
	}
	if s.policies != "" {
		s.plan.Policies = splitList(s.policies)
	}
	for name, n := range map[string]int64{"overhead": s.plan.Setup.Overhead, "rate": int64(s.plan.Setup.Rate) - 1, "instances": int64(s.plan.Setup.Instances) - 1} {
		if n < 0 {
			return fmt.Errorf("--%s is too small", name)
		}
	}
	return s.plan.Check()
}

func (s *simulation) plotForm() string { return strings.TrimPrefix(filepath.Ext(s.plot), ".") }

func (s *simulation) run(out io.Writer, bar *playProgress) error {
	var rows []sim.Row
	for _, path := range s.traces {
		more, err := s.play(path, bar)
		if err != nil {
			return err
		}
		rows = append(rows, more...)
	}
	if s.plot != "" {
		if err := s.draw(rows); err != nil {
			return err
		}
	}
	switch s.output.value {
	case "json":
		return sim.WriteJSON(out, rows)
	case "markdown":
		return sim.WriteMarkdown(out, rows)
	}
	return sim.WriteText(out, rows)
}

func (s *simulation) play(path string, bar *playProgress) ([]sim.Row, error) {
	name := filepath.Base(path)
	t, err := sim.Open(path, bar.begin("reading "+name))
	bar.end()
	if err != nil {
		return nil, err
	}
	if s.plain {
		t.MakePlain()
	}
	plan, recorded := s.plan, t.SampleRate > 0
	if recorded && !s.given("overhead") {
		plan.Setup.Overhead = 0 // the recorded sizes include it
	}
	if t.Warmup = int(int64(len(t.Keys)) * int64(s.warmup) / 100); recorded && !s.given("warmup") {
		t.Warmup = len(t.Keys) / 2
	}
	if t.Reads(0) == 0 {
		return nil, fmt.Errorf("trace %s contains no reads, so it has no hit ratio", path)
	}
	if t.Reads(t.Warmup) == 0 {
		return nil, fmt.Errorf("trace %s contains no reads after the warmup: use --warmup 0", path)
	}
	s.describe(t)
	if len(plan.Policies) == 0 {
		plan.Policies = sim.Policies()
		if t.TTLs == nil {
			plan.Policies = slices.DeleteFunc(plan.Policies, func(p string) bool { return p == "ttl" })
		}
	}
	defer bar.end()
	return sim.Run(context.Background(), t, plan, bar.begin("replaying "+name))
}

// describe prints the facts that a reader needs to judge a trace's results.
func (s *simulation) describe(t *sim.Trace) {
	if hitRatio, cold, ok := t.Measured(); ok {
		fmt.Fprintf(s.notes, "%s: The trace samples %.3g %% of the keys. After a warmup of %d requests, the server's hit ratio was %.1f %%.\n",
			t.Name, 100*t.SampleRate, t.Warmup, 100*hitRatio)
		if cold >= 0.01 {
			fmt.Fprintf(s.notes, "%s: The results may be %.0f points too low, because the simulated caches start empty. Record for longer.\n", t.Name, 100*cold)
		}
	}
	for _, note := range t.Notes {
		fmt.Fprintf(s.notes, "%s: %s\n", t.Name, note)
	}
}

func (s *simulation) draw(rows []sim.Row) (err error) {
	f, err := os.Create(s.plot)
	if err != nil {
		return err
	}
	defer func() { err = errtext.Join(err, f.Close()) }()
	return sim.Plot(f, s.plotForm(), rows)
}

// playProgress draws a bar on a terminal, and nothing elsewhere.
type playProgress struct {
	out   io.Writer // nil: no terminal
	drawn string
}

func newProgress(out io.Writer) *playProgress {
	if f, ok := out.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		return &playProgress{out: out}
	}
	return &playProgress{}
}

func (p *playProgress) begin(what string) sim.Progress {
	if p.out == nil {
		return nil
	}
	return func(done, total int64) { p.draw(what, done, total) }
}

func (p *playProgress) draw(what string, done, total int64) {
	const cells = 30
	share := float64(min(done, total)) / float64(max(total, 1))
	line := fmt.Sprintf("\r%-28s %s %3d %%", what, progress.Bar(share, cells), int(share*cells)*100/cells)
	if line != p.drawn {
		p.drawn = line
		fmt.Fprint(p.out, line)
	}
}

// end wipes the bar away.
func (p *playProgress) end() {
	if p.drawn != "" {
		fmt.Fprint(p.out, "\r\x1b[K")
		p.drawn = ""
	}
}
