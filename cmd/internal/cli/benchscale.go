package cli

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/cachedserver/cached/cmd/internal/bench"
)

func (b *benchmark) runScale(ctx context.Context) error {
	curve, err := bench.Scale(ctx, b.load, b.startServer)
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return err
	}
	fmt.Fprint(b.std.err, clearLine(b.std.err))
	return b.output.print(b.std.out, newScaleReport(curve))
}

// startPatience is how long a server may take to answer.
const startPatience = 20 * time.Second

// startServer starts this program as a server that keeps nothing, on some processors.
func (b *benchmark) startServer(cpus []int) (s bench.Server, stop func(), err error) {
	program, err := os.Executable()
	if err != nil {
		return s, nil, err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return s, nil, err
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	l.Close() //nolint:errcheck // it is free again
	cmd := exec.Command(program, "serve", "--port", port, "--bind", "127.0.0.1", "--http-port", "0", "--save", "", "--loglevel", "warning")
	for _, pair := range os.Environ() {
		if !strings.HasPrefix(pair, "CACHED_") {
			cmd.Env = append(cmd.Env, pair)
		}
	}
	cmd.Stderr = b.std.err
	if err := bench.Pinned(cpus, cmd.Start); err != nil {
		return s, nil, err
	}
	stop = func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait() // it ends by a signal
	}
	t := target{addr: "127.0.0.1:" + port}
	dial := func() (net.Conn, error) { return net.Dial("tcp", t.addr) }
	for end := time.Now().Add(startPatience); ; time.Sleep(20 * time.Millisecond) {
		c, err := dial()
		if err == nil {
			c.Close() //nolint:errcheck // nothing was sent
			return bench.Server{Name: fmt.Sprintf("cached on %d CPUs", len(cpus)), Dial: dial}, stop, nil
		}
		if time.Now().After(end) {
			stop()
			return s, nil, fmt.Errorf("the temporary server for the benchmark did not start listening on %s within %v: %w", t.addr, startPatience, networkError{err})
		}
	}
}

// scaleReport is a curve over processors and connections.
type scaleReport struct {
	Cores  int          `json:"cores"`
	Short  string       `json:"too_few_cores,omitempty"`
	Points []scalePoint `json:"points"`
}

type scalePoint struct {
	Processors  int     `json:"processors"` // cores of the server
	Connections int     `json:"connections"`
	PerSecond   float64 `json:"per_second"`
	P50         float64 `json:"p50_usec"`
	P99         float64 `json:"p99_usec"`
	LoadBusy    bool    `json:"load_is_the_limit"`
}

func newScaleReport(c *bench.Curve) *scaleReport {
	r := &scaleReport{Cores: c.Cores, Short: c.Short}
	for _, p := range c.Points {
		all := latenciesOf(p.Result.Both())
		r.Points = append(r.Points, scalePoint{p.Processors, p.Conns, p.Result.PerSecond(), all.P50, all.P99, p.Result.Busy > busy})
	}
	return r
}

func (r *scaleReport) writeTable(w io.Writer, look style) error {
	most := 0.0
	for _, p := range r.Points {
		most = max(most, p.PerSecond)
	}
	const cells = 30
	t := table(w)
	fmt.Fprintln(t, "SERVER'S CORES\tCONNECTIONS\tREQUESTS/S\t\tp50 ms\tp99")
	limited := false
	for _, p := range r.Points {
		mark := ""
		if p.LoadBusy {
			mark, limited = "*", true
		}
		fmt.Fprintf(t, "%d\t%d\t%.0f%s\t%s\t%.3f\t%.3f\n", p.Processors, p.Connections, p.PerSecond, mark,
			strings.Repeat("#", int(cells*p.PerSecond/max(most, 1)+0.5)), p.P50/1e3, p.P99/1e3)
	}
	t.Flush()
	if limited {
		fmt.Fprint(w, "\n* the load generator saturated its cores, so the server may be faster than shown\n")
	}
	if r.Short != "" {
		fmt.Fprintf(w, "\n%s %s\n", look.paint(yellow, "note:"), r.Short)
	}
	return nil
}
