package cli

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cmd/internal/bench"
	"github.com/cachedserver/cached/cmd/internal/node"
	"github.com/cachedserver/cached/internal/bytesize"
	"github.com/cachedserver/cached/internal/errtext"
)

// benchPrefix begins all keys that cached bench writes; a random part follows.
const benchPrefix = "cached-bench:"

// benchmark is what the command line asks for.
type benchmark struct {
	target
	load    bench.Load
	reads   float64 // percent
	against []string
	scale   bool
	crowd   bool // may evict
	output  *choice
	std     streams
}

func newBenchCommand() *cobra.Command {
	var b benchmark
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Benchmark a server, optionally against Redis or Valkey",
		Long: `Measure the GET and SET performance of cached, Redis or Valkey. The benchmark writes keys with
the prefix "cached-bench:" and deletes them afterwards. The benchmark refuses to start if
it would cause other keys to be evicted.

Without --rate, each connection sends its next requests as soon as the replies arrive. This
measures peak throughput. With --rate, requests follow a fixed schedule. Latency is then
measured from the scheduled time, so it includes queueing while the server is busy. Use --rate
to measure latency at a given load.

With --against, the servers take turns in short rounds so that background load affects them
equally. The reported ratios are medians across the rounds.

With --scale, the benchmark starts its own servers on this machine and charts throughput by
number of connections and CPUs. The server and the load generator use separate cores.`,
		Example: `  cached bench                                    # highest throughput
  cached bench --rate 20000 --duration 1m         # latencies at 20,000 requests per second
  cached bench --pipeline 16 --reads 50 --value-size 1kb
  cached bench --against 127.0.0.1:6380           # compare with the Redis at that address
  cached bench --scale`,
		Args: cobra.NoArgs,
	}
	f := cmd.Flags()
	f.IntVar(&b.load.Conns, "connections", 50, "`number` of connections to each server")
	f.IntVar(&b.load.Depth, "pipeline", 1, "pipeline depth, in `requests` per connection")
	f.Float64Var(&b.load.Rate, "rate", 0, "total `requests` per second; 0 means unlimited")
	f.DurationVar(&b.load.Duration, "duration", 10*time.Second, "measurement `time` per server")
	f.Float64Var(&b.reads, "reads", 90, "`percent` of requests that are GET commands")
	f.IntVar(&b.load.Keys, "keys", 100_000, "`number` of keys")
	b.load.Value = 64
	f.Var((*byteCount)(&b.load.Value), "value-size", "`size` of each value, such as 1kb")
	f.Float64Var(&b.load.Skew, "skew", 0, "Zipf `exponent` of key popularity: 0 is uniform, 0.99 is typical of caches")
	f.IntVar(&b.load.Threads, "threads", 0, "`number` of client threads; 0 means half the number of CPUs")
	f.StringSliceVar(&b.against, "against", nil, "`host:port` or URL of other servers to compare with")
	f.IntVar(&b.load.Rounds, "rounds", 0, "`number` of rounds per server (default 1, or 10 with --against)")
	f.BoolVar(&b.crowd, "may-evict", false, "run even if other keys may be evicted")
	f.BoolVar(&b.scale, "scale", false, "plot throughput against the number of connections and CPUs")
	b.output = addOutput(f, "table", "json")
	b.addFlags(f)
	for _, other := range []string{"against", "rate", "connections", "threads", "addr", "uri", "port"} {
		cmd.MarkFlagsMutuallyExclusive("scale", other)
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		b.std = streamsOf(cmd)
		b.defaults(f.Changed("duration"))
		if err := b.load.Check(); err != nil {
			return usageError(err.Error())
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return b.run(ctx)
	}
	return cmd
}

// byteCount is a size on the command line, written as in settings.
type byteCount int

func (n *byteCount) String() string { return strconv.Itoa(int(*n)) }
func (n *byteCount) Type() string   { return "size" }

// Set reads a size as settings have it.
func (n *byteCount) Set(text string) error {
	size, err := bytesize.Parse(text)
	*n = byteCount(size)
	return err //nolint:wrapcheck // the flag is named
}

// interleaved is how many turns servers have that are compared.
const interleaved = 10

func (b *benchmark) defaults(durationGiven bool) {
	l := &b.load
	l.Reads = b.reads / 100
	if b.scale && !durationGiven {
		l.Duration = bench.DefaultScaleTime
	}
	if l.Threads == 0 {
		l.Threads = bench.DefaultThreads()
	}
	if l.Rounds == 0 {
		l.Rounds = 1
		if len(b.against) > 0 {
			l.Rounds = interleaved
		}
	}
	l.Warmup = min(l.Duration/time.Duration(l.Rounds)/10, time.Second)
	random := make([]byte, 4)
	_, _ = rand.Read(random) // it never fails
	l.Prefix = benchPrefix + hex.EncodeToString(random) + ":"
	if node.IsTerminal(b.std.err) {
		l.Progress = func(p bench.Progress) {
			fmt.Fprintf(b.std.err, "\r\x1b[K%s: %s, %.0f %%", p.Server, p.What, 100*p.Done)
		}
	}
}

func (b *benchmark) run(ctx context.Context) error {
	defer fmt.Fprint(b.std.err, clearLine(b.std.err))
	if b.scale {
		return b.runScale(ctx)
	}
	endpoints := []endpoint{b.endpoint}
	for _, addr := range b.against {
		e, err := parseEndpoint(addr)
		if err == nil && e.database != 0 {
			err = errURLDatabase
		}
		if err != nil {
			return usageError("--against: " + err.Error())
		}
		endpoints = append(endpoints, e)
	}
	var servers []bench.Server
	for _, e := range endpoints {
		s, err := b.server(e)
		if err != nil {
			return err
		}
		servers = append(servers, s)
	}
	results, err := bench.Run(ctx, b.load, servers)
	if len(results) == 0 || results[0].Elapsed == 0 {
		return errtext.Join(err, ctx.Err())
	}
	fmt.Fprint(b.std.err, clearLine(b.std.err))
	return errtext.Join(err, b.output.print(b.std.out, newBenchReport(&b.load, results)))
}

// server finds out what a server is, and whether the keys fit into it.
func (b *benchmark) server(e endpoint) (s bench.Server, err error) {
	t := b.target
	t.setEndpoint(e)
	a, err := t.dial()
	if err != nil {
		return s, err
	}
	defer a.close()
	info, err := a.info()
	if err != nil {
		return s, err
	}
	if err := b.fits(info); err != nil && !b.crowd {
		return s, fmt.Errorf("not enough memory on %s: %w", t.addr, err)
	}
	dial := func() (net.Conn, error) { return t.dialAny(t.addr) }
	return bench.Server{Name: serverName(info) + " at " + a.addr, Dial: dial}, nil
}

// serverName tells a program from its INFO.
func serverName(info map[string]string) string {
	for _, name := range []string{"cached", "valkey", "redis"} {
		if v := info[name+"_version"]; v != "" {
			return name + " " + v
		}
	}
	return "server"
}

// keyOverhead is what a key takes beside its name and value, with room to spare.
const keyOverhead = 100

func (b *benchmark) fits(info map[string]string) error {
	most, used := number(info["maxmemory"]), number(info["used_memory"])
	need := int64(b.load.Keys) * int64(b.load.Value+len(b.load.Prefix)+keyOverhead)
	if most > 0 && used+need > most {
		advice := "Lower --keys"
		if info["maxmemory_policy"] != "noeviction" {
			advice += ", or add --may-evict to let it evict existing keys"
		}
		return fmt.Errorf("the benchmark needs about %s, but only %s of maxmemory is free. %s", size(need), size(max(most-used, 0)), advice)
	}
	return nil
}

func number(text string) int64 { n, _ := strconv.ParseInt(text, 10, 64); return n }

// info is all of INFO, by field.
func (a *asked) info(sections ...string) (map[string]string, error) {
	r, err := a.ask(append([]string{"INFO"}, sections...)...)
	if err != nil {
		return nil, err
	}
	return fieldsOf(r.Str), nil
}

func fieldsOf(info []byte) map[string]string {
	fields := map[string]string{}
	for line := range strings.Lines(string(info)) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = value
		}
	}
	return fields
}
