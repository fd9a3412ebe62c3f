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
	var profiles [][]byte
	for _, take := range []func() ([][]byte, error){b.profileProduction, b.profileAlone, b.profileOnePartition, b.profileDefaultLayout, b.profileFullCache} {
		start := time.Now()
		taken, err := take()
		if err != nil {
			return fmt.Errorf("record the profile: %w", err)
		}
		say("took %s", time.Since(start).Round(time.Second))
		profiles = append(profiles, taken...)
	}
	var parts []string
	for i, profile := range profiles {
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

// profileProduction profiles all nodes of the recommended setup, which adds TLS and the WAL.
func (b *bench) profileProduction() (profiles [][]byte, err error) {
	s, err := newScratch()
	if err != nil {
		return nil, err
	}
	defer s.Close()
	at, err := initSite(s, b.cached, productionMemoryMiB)
	if err != nil {
		return nil, err
	}
	p, err := startSetup(s, func(d []*disk) (*setup, error) { return at.startCached(b.cached, d) })
	if err != nil {
		return nil, err
	}
	password, err := os.ReadFile(filepath.Join(at.root, "passwords", "operator"))
	if err != nil {
		return nil, err
	}

	load := func() error {
		_, err := p.takeTurn(b.timed.appRun)
		return err
	}
	const httpOffset = 2742
	first, _ := strconv.Atoi(at.port) // initSite has formatted it
	for _, host := range productionHosts {
		node := profiler{&http.Client{Transport: &http.Transport{TLSClientConfig: at.tls}},
			fmt.Sprintf("https://operator:%s@%s:%d", strings.TrimSpace(string(password)), host, first+httpOffset)}
		inner := load
		load = func() error {
			taken, err := profileWhile(node, inner)
			profiles = append(profiles, taken...) // the inner profiles have ended
			return err
		}
	}
	err = load()
	return profiles, err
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
	p, run := servers[0], b.timed.runTime(throughputChapter)/2
	commands := slices.DeleteFunc(commandLoads(), func(l commandLoad) bool { return !trained.MatchString(l.name()) })
	return profileWhile(plainProfiler(door), func() error {
		return errors.Join(p.train(throughputLoads(), 2*run), p.train(slices.Concat(scriptLoads(), documentLoads(), largeLoads()), run), p.train(commands, run/4))
	})
}

// trained matches the workloads of the commands chapter that the profile includes, because they are common or CPU-bound.
var trained = regexp.MustCompile(`^(BITOP|BITCOUNT|PFCOUNT|ZINTERSTORE|[SZ]UNIONSTORE|INFO|DUMP|SORT|GEOSEARCH|KEYS|SCAN|ZINCRBY|` +
	`LPUSH|LPOP|[SZX]ADD|[HM][GS]ET|ZRANGE)\b`)

func documentLoads() []commandLoad {
	document := commandLoad{setup: "JSON.SET a . " + strings.ReplaceAll(order(1), " ", "_")}
	return document.with(document.setup, "JSON.GET a", "BF.ADD bloom m$i")
}

func largeLoads() (loads []commandLoad) {
	for _, size := range []int{100_000, 1_000_000} {
		l := keyspace
		l.size, l.keys, l.conns = size, 30, 6
		loads = append(loads, l.getAndSet(1)...)
	}
	return loads
}

// profileCluster profiles the leader of the first partition and another node, while load uses all nodes.
func (b *bench) profileCluster(s clusterShape, settings []string, load func(*endpoint) error) ([][]byte, error) {
	var servers lineup
	defer servers.close()
	if err := b.addShapes(&servers, []clusterShape{s}, 0, settings...); err != nil {
		return nil, err
	}
	c := servers[0].cluster
	leaders, err := c.Leaders()
	if err != nil {
		return nil, err
	}
	var following [][]byte
	leading, err := profileWhile(plainProfiler(leaders[0].Endpoint().HTTPPort), func() (err error) {
		following, err = profileWhile(plainProfiler(c.Node((leaders[0].Index+1)%s.nodes).Endpoint().HTTPPort), func() error { return load(servers[0]) })
		return err
	})
	return append(leading, following...), err
}

// profileOnePartition profiles a cluster with one partition, both saturated and far from saturation.
func (b *bench) profileOnePartition() ([][]byte, error) {
	return b.profileCluster(onePartition, nil, func(p *endpoint) error {
		if err := errors.Join(b.trainSaturated(p, slices.Concat(largeLoads(), oneAddressLoads())), p.prepareWeb(ampleMemory)); err != nil {
			return err
		}
		return b.trainWeb(p, ampleMemory, ampleMemory.loads...)
	})
}

// profileDefaultLayout covers requests that span partitions.
func (b *bench) profileDefaultLayout() ([][]byte, error) {
	return b.profileCluster(sixteenPartitions, nil, func(p *endpoint) error { return b.trainSaturated(p, oneAddressLoads()) })
}

// profileFullCache profiles a cluster with one partition while it evicts values of all sizes.
func (b *bench) profileFullCache() ([][]byte, error) {
	return b.profileCluster(onePartition, sizesSettings, func(p *endpoint) error {
		for _, l := range sizedLoads(true) {
			if err := errors.Join(l.prepare(p), b.trainWeb(p, l.setting(), l.load())); err != nil {
				return err
			}
		}
		return nil
	})
}

// trainSaturated runs the workloads, followed by the mix of library patterns.
func (b *bench) trainSaturated(p *endpoint, loads []commandLoad) error {
	if err := p.train(loads, b.timed.runTime(throughputChapter)); err != nil {
		return err
	}
	_, err := p.runPattern(libraryPatterns()[0], 2*b.timed.webRun)
	return err
}

func (b *bench) trainWeb(p *endpoint, s webSetting, loads ...webLoad) error {
	for _, l := range loads {
		if _, err := p.runWarmWeb(s, l, b.timed.warmUp, b.timed.webRun); err != nil {
			return fmt.Errorf("%s: %w", l.name(), err)
		}
	}
	return nil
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
func profileWhile(p profiler, load func() error) (profiles [][]byte, err error) {
	ended := make(chan error, 1)
	go func() { ended <- load() }()
	for err == nil && len(ended) == 0 {
		var profile []byte
		profile, err = p.fetch()
		profiles = append(profiles, profile)
	}
	return profiles, errors.Join(err, <-ended)
}

// profiler is the HTTP port of a node.
type profiler struct {
	client *http.Client
	base   string // its URL
}

func plainProfiler(port int) profiler {
	return profiler{http.DefaultClient, fmt.Sprint("http://127.0.0.1:", port)}
}

func (p profiler) fetch() ([]byte, error) {
	url := fmt.Sprintf("%s/debug/pprof/profile?seconds=%d", p.base, int(profileSlice.Seconds()))
	resp, err := p.client.Get(url)
	for range 100 { // a node opens this port a moment after the clients' one
		if !errors.Is(err, syscall.ECONNREFUSED) {
			break
		}
		time.Sleep(50 * time.Millisecond)
		resp, err = p.client.Get(url)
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
