package clients

import (
	"bufio"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/port"
)

// talk is one redis-cli -c that goes on while nodes come and go, and counts keys up.
type talk struct {
	in     io.WriteCloser
	out    *bufio.Scanner
	counts [100]int
}

// startTalk begins at a door of a node that will live.
func startTalk(t *testing.T, door string) *talk {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "redis-cli", "-c", "-p", port.Of(door))
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { in.Close(); cmd.Wait() }) //nolint:errcheck // what it said was looked at
	return &talk{in: in, out: bufio.NewScanner(out)}
}

// count has it count key k, and says what is wrong with the answer.
func (x *talk) count(k int) error {
	x.counts[k]++
	fmt.Fprintf(x.in, "INCR talk:%d\n", k)
	for x.out.Scan() {
		switch line := x.out.Text(); {
		case redirected.MatchString(line + "\n"):
		case line == fmt.Sprint(x.counts[k]):
			return nil
		default:
			return fmt.Errorf("redis-cli -c: INCR %d of talk:%d: %s", x.counts[k], k, line)
		}
	}
	return fmt.Errorf("redis-cli -c ended at talk:%d", k)
}

// program is run again and again.
type program struct {
	name string
	run  func(i int) error
}

// clis are redis-cli -c that goes on, and others that begin anew, at a node that will live.
func clis(t *testing.T, door string) []program {
	x := startTalk(t, door)
	return []program{
		{"redis-cli -c that goes on", func(i int) error { return x.count(i % len(x.counts)) }},
		{"redis-cli -c anew", func(i int) error {
			text, bad, err := output(t, ".", nil, "redis-cli", "-c", "-p", port.Of(door), "SET", fmt.Sprint("anew:", i), "1")
			if err != nil || strings.TrimSpace(redirected.ReplaceAllString(text+bad, "")) != "OK" {
				return fmt.Errorf("redis-cli -c: %w: %s%s", err, text, bad)
			}
			return nil
		}},
	}
}

// meanwhile runs programs while something is waited for.
func meanwhile(t *testing.T, programs []program, wait func()) {
	var over atomic.Bool
	var all sync.WaitGroup
	for _, p := range programs {
		all.Go(func() {
			for i := 0; ; i++ {
				if err := p.run(i); err != nil {
					t.Error(err)
					return
				}
				if over.Load() {
					t.Logf("%s: %d times", p.name, i+1)
					return
				}
				time.Sleep(5 * time.Millisecond)
			}
		})
	}
	wait()
	over.Store(true)
	all.Wait()
}
