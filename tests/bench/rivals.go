package main

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/cachedserver/cached/internal/test/peer"
)

// rival is a current release of Redis or Valkey with its thread settings.
type rival struct {
	bin, label string
	settings   []string
}

// findRivals returns Redis and Valkey with their default settings, followed by both with two I/O threads.
// It leaves out the rivals whose label does not match pattern.
func findRivals(pattern string) ([]rival, error) {
	wanted, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("-peers: %w", err)
	}
	var plain, threaded []rival
	for _, product := range []string{"Redis", "Valkey"} {
		bin, label, err := findCurrent(product)
		if err != nil {
			return nil, err
		}
		plain = append(plain, rival{bin: bin, label: label})
		threaded = append(threaded, rival{bin, label + " with io-threads 2", []string{"--io-threads", "2"}})
	}
	rivals := slices.DeleteFunc(append(plain, threaded...), func(r rival) bool { return !wanted.MatchString(r.label) })
	if len(rivals) == 0 {
		return nil, fmt.Errorf("-peers %q matches no baseline", pattern)
	}
	return rivals, nil
}

func (r rival) spec(settings ...string) peer.Spec {
	s := peer.Redis(r.bin, slices.Concat(r.settings, settings)...)
	s.Name = r.label
	return s
}

// standaloneSpecs returns cached followed by the rivals, each with an eviction policy and ample memory.
func (b *bench) standaloneSpecs(more ...string) []peer.Spec {
	settings := slices.Clip(append([]string{"--maxmemory", "4gb"}, more...))
	specs := []peer.Spec{b.ours(ourPolicy, settings...)}
	for _, r := range b.rivals {
		specs = append(specs, r.spec(append(settings, "--maxmemory-policy", redisPolicy)...))
	}
	return specs
}

// lineup is the deployments of a comparison: cached, followed by its baselines.
type lineup []*endpoint

// add connects to the first entryNodes nodes of t. The lineup owns t even if that fails.
func (l *lineup) add(name string, t target, entryNodes int) error {
	p := &endpoint{target: t, name: name}
	for _, node := range t.nodes[:entryNodes] {
		p.addrs = append(p.addrs, node.Addr)
	}
	*l = append(*l, p)
	return p.connect(timedConns)
}

func (l *lineup) addStandalone(specs []peer.Spec) error {
	for _, s := range specs {
		t, err := startStandalone(s)
		if err != nil {
			return err
		}
		if err := l.add(s.Name, t, 1); err != nil {
			return err
		}
	}
	return nil
}

func (l *lineup) close() {
	for _, p := range *l {
		p.sockets.close()
		p.close()
	}
}
