package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/cachedserver/cached/tests/peer"
	"github.com/cachedserver/cached/tests/port"
)

// profileTime is how long the profile for the compiler is taken.
const profileTime = 30 * time.Second

// others are commands beside GET, SET and those of [familyLoads] that the compiler
// should know of.
const others = "incr,rpop"

// record writes a processor profile of our server under the loads of this benchmark, alone
// and in a cluster: what cmd/cached is built by.
func (b *bench) record(file string) error {
	dir, err := os.MkdirTemp("", "pgo")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // the system's folder for such things
	var parts []string
	for name, take := range map[string]func() ([]byte, error){"alone": b.profileAlone, "cluster": b.profileCluster} {
		profile, err := take()
		if err != nil {
			return fmt.Errorf("take a profile, %s: %w", name, err)
		}
		part := filepath.Join(dir, name)
		if err := os.WriteFile(part, profile, 0o644); err != nil {
			return err
		}
		parts = append(parts, part)
	}
	merge := exec.Command("go", append([]string{"tool", "pprof", "-proto", "-output", file}, parts...)...)
	if said, err := merge.CombinedOutput(); err != nil {
		return fmt.Errorf("merge the profiles: %w: %s", err, said)
	}
	return nil
}

// profileAlone profiles one node.
func (b *bench) profileAlone() ([]byte, error) {
	door, err := port.Free()
	if err != nil {
		return nil, err
	}
	p, err := peer.Start(b.ours(ourPolicy, "--maxmemory", "2gb", "--http-port", strconv.Itoa(door)))
	if err != nil {
		return nil, err
	}
	defer p.Kill()
	return profileWhile(door, func(ctx context.Context) error { return b.driveAll(ctx, p) })
}

// maxFailedDrives bounds the loads of a cluster that may break off.
const maxFailedDrives = 10

// profileCluster profiles one node of three, which leads a third of what is asked for.
func (b *bench) profileCluster() ([]byte, error) {
	t, err := b.threeNodes(0)
	if err != nil {
		return nil, err
	}
	defer t.close()
	leads, err := leaders(t)
	if err != nil {
		return nil, err
	}
	return profileWhile(t.cluster.Node(0).Endpoint().HTTPPort, func(ctx context.Context) error {
		failed := 0 // a busy machine may change leaders now and then
		for ctx.Err() == nil {
			for _, w := range []way{
				newWay("set", 50, 1, 60_000), newWay("get", 50, 1, 20_000), newWay("set", 50, 16, 400_000), newWay("set", 1, 1, 4_000),
			} {
				if ctx.Err() != nil {
					break
				}
				d := clusterDrive(w, leads)
				if _, err := d.run(); err != nil {
					if failed++; failed > maxFailedDrives {
						return err
					}
				}
			}
		}
		return nil
	})
}

// profileWhile profiles a server under a load that ends with its context.
func profileWhile(door int, load func(context.Context) error) ([]byte, error) {
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- load(ctx) }()
	profile, err := fetchProfile(door)
	stop()
	if failed := <-ended; err == nil {
		err = failed
	}
	return profile, err
}

// driveAll runs all kinds of load, short and in turns, until ctx ends.
func (b *bench) driveAll(ctx context.Context, p *peer.Process) error {
	_, port, _ := net.SplitHostPort(p.Addr)
	c, err := peer.Dial(p.Addr)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := prepareBesides(c); err != nil {
		return err
	}
	for {
		for _, way := range []struct{ ops, bytes, conns, depth, requests string }{
			{"set,get", "64", "50", "64", "600000"},
			{"set,get", "1024", "50", "16", "200000"},
			{"set,get", "64", "50", "1", "30000"},
			{others, "64", "50", "16", "50000"},
		} {
			cmd := exec.CommandContext(ctx, b.redisBenchmark, "-p", port, "-t", way.ops, "-d", way.bytes, "-c", way.conns,
				"-P", way.depth, "-n", way.requests, "-r", strconv.Itoa(2*benchKeys), "-q")
			switch err := cmd.Run(); {
			case ctx.Err() != nil:
				return nil
			case err != nil:
				return fmt.Errorf("redis-benchmark: %w", err)
			}
		}
		for _, f := range slices.Concat(familyLoads, scriptLoads) {
			words, err := f.words(c)
			if err != nil {
				return err
			}
			if _, err := b.repeat(p, words, load{conns: 50, depth: 16, requests: 50_000}); err != nil {
				return err
			}
			if ctx.Err() != nil {
				return nil
			}
		}
		for i, x := range besides() {
			if _, err := b.repeat(p, x.ours(i)[0], load{conns: 50, depth: 16, requests: 50_000}); err != nil {
				return err
			}
			if ctx.Err() != nil {
				return nil
			}
		}
	}
}

func fetchProfile(door int) ([]byte, error) {
	url := fmt.Sprintf("http://127.0.0.1:%d/debug/pprof/profile?seconds=%d", door, int(profileTime.Seconds()))
	resp, err := http.Get(url)
	for range 100 { // a node opens this port a moment after the clients' one
		if !errors.Is(err, syscall.ECONNREFUSED) {
			break
		}
		time.Sleep(50 * time.Millisecond)
		resp, err = http.Get(url)
	}
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("http: %s", resp.Status)
	}
	return io.ReadAll(resp.Body)
}
