package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
)

// profileSlice is the duration of one profile. Profiles are taken one after another until a load is complete.
const profileSlice = 2 * time.Second

// record writes a processor profile of our server under the loads of this benchmark, alone
// and in a cluster: what cmd/cached is built by.
func (b *bench) record(file string) error {
	dir, err := os.MkdirTemp("", "pgo")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // the system's folder for such things
	alone, err := b.profileAlone()
	if err != nil {
		return fmt.Errorf("profile a standalone node: %w", err)
	}
	clustered, err := b.profileCluster()
	if err != nil {
		return fmt.Errorf("profile a cluster: %w", err)
	}
	web, err := b.profileWebTier()
	if err != nil {
		return fmt.Errorf("profile the web tier: %w", err)
	}
	var parts []string
	for i, profile := range slices.Concat(clustered, web, alone) {
		part := filepath.Join(dir, strconv.Itoa(i))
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
func (b *bench) profileAlone() ([][]byte, error) {
	door, err := port.Free()
	if err != nil {
		return nil, err
	}
	var servers lineup
	defer servers.close()
	if err := servers.addStandalone([]peer.Spec{b.ours(ourPolicy, "--maxmemory", "4gb", "--http-port", strconv.Itoa(door))}); err != nil {
		return nil, err
	}
	p, run := servers[0], b.timed.runTime(throughputChapter)
	commands := slices.DeleteFunc(commandLoads(), func(l commandLoad) bool { return !trained.MatchString(l.name()) })
	return profileWhile(door, func() error {
		return errors.Join(p.train(throughputLoads(), 2*run), p.train(slices.Concat(scriptLoads(), documentLoads()), run), p.train(commands, run/4))
	})
}

// trained matches the workloads of the commands chapter that the profile includes, because they are common or CPU-bound.
var trained = regexp.MustCompile(`^(BITOP|BITCOUNT|PFCOUNT|ZINTERSTORE|[SZ]UNIONSTORE|INFO|DUMP|SORT|GEOSEARCH|KEYS|SCAN|ZINCRBY|` +
	`LPUSH|LPOP|[SZX]ADD|[HM][GS]ET|ZRANGE)\b`)

func documentLoads() []commandLoad {
	document := commandLoad{setup: "JSON.SET a . " + strings.ReplaceAll(order(1), " ", "_")}
	return document.with(document.setup, "JSON.GET a", "BF.ADD bloom m$i")
}

// profileCluster profiles the node that all clients of a three-node cluster use: first while it forwards
// requests and follows other leaders, and again after the leaders have moved to it.
func (b *bench) profileCluster() ([][]byte, error) {
	var servers lineup
	defer servers.close()
	if err := b.addCluster(&servers, "cached", 3, 1); err != nil {
		return nil, err
	}
	p := servers[0]
	take := func(loads []commandLoad) ([][]byte, error) {
		return profileWhile(p.cluster.Node(0).Endpoint().HTTPPort, func() error { return p.train(loads, 3*b.timed.runTime(oneAddressChapter)) })
	}
	spread, err := take(layouts[0].loads())
	if err != nil {
		return nil, err
	}
	p.convergeTimeout = b.timed.converge
	if err := p.converge(); err != nil {
		return nil, err
	}
	converged, err := take(oneAddressLoads())
	return append(spread, converged...), err
}

// profileWebTier profiles one node of a cluster that is far from saturation, with ample and with full memory.
func (b *bench) profileWebTier() (profiles [][]byte, err error) {
	for _, s := range []webSetting{ampleMemory, fullMemory} {
		servers, err := b.startWebTier(s, clusterShapes[:1], nil)
		if err != nil {
			return nil, err
		}
		p := servers[0]
		say("training with %d web tier workloads", len(s.loads))
		taken, err := profileWhile(p.cluster.Node(0).Endpoint().HTTPPort, func() error {
			for _, l := range s.loads {
				if _, err := p.runWeb(s, l, b.timed.warmUp+b.timed.webRun); err != nil {
					return fmt.Errorf("%s: %w", l.name(), err)
				}
			}
			return nil
		})
		if servers.close(); err != nil {
			return nil, err
		}
		profiles = append(profiles, taken...)
	}
	return profiles, nil
}

// train runs each workload for about d of CPU time.
func (p *endpoint) train(loads []commandLoad, d time.Duration) error {
	say("training with %d workloads", len(loads))
	for _, l := range loads {
		e := &expander{load: l}
		err := p.prepare(e)
		if err == nil {
			_, err = p.runFor(e, d)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", l.name(), err)
		}
	}
	return nil
}

// profileWhile profiles a server until load returns, so that a slow machine covers all workloads too.
func profileWhile(door int, load func() error) (profiles [][]byte, err error) {
	ended := make(chan error, 1)
	go func() { ended <- load() }()
	for err == nil && len(ended) == 0 {
		var profile []byte
		profile, err = fetchProfile(door)
		profiles = append(profiles, profile)
	}
	return profiles, errors.Join(err, <-ended)
}

func fetchProfile(door int) ([]byte, error) {
	url := fmt.Sprintf("http://127.0.0.1:%d/debug/pprof/profile?seconds=%d", door, int(profileSlice.Seconds()))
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

// order is a document of a kilobyte, as shops keep them; no two are the same.
func order(i int) string {
	return fmt.Sprintf(`{"id":"ord-%08d","created":"2026-03-14T09:%02d:%02dZ","status":"shipped","currency":"EUR","total":%d.5,"paid":true,`+
		`"customer":{"id":%d,"name":"Maria Keller","email":"maria.keller.%d@example.com","phone":"+49 511 555 0142","language":"de","company":null},`+
		`"shipping":{"street":"Lange Straße 14","city":"Hannover","postcode":"30159","country":"DE","carrier":"parcel service","tracking":"JD%012d"},`+
		`"items":[{"sku":"KB-2201","name":"Keyboard with 88 keys, backlit","quantity":1,"price":89.9,"tags":["input","usb"]},`+
		`{"sku":"CB-0107","name":"Cable, two metres, braided","quantity":%d,"price":7.25,"tags":["cable"]},`+
		`{"sku":"MS-4410","name":"Mouse for the left hand","quantity":1,"price":45,"tags":["input","usb","ergonomic"]}],`+
		`"note":"Please ring at the back door, since the bell in front does not work. If nobody is in, leave it with the neighbours on the second floor, and send a message that says so."}`,
		i, i/60%60, i%60, i%900+100, i+1, i, i*7919, i%9+1)
}
