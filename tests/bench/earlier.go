package main

import (
	"debug/buildinfo"
	"errors"
	"fmt"
	"path/filepath"
	"runtime/debug"
	"slices"

	"github.com/cachedserver/cached/internal/test/peer"
)

const (
	earlierChapter = "earlier"
	// earlierRounds is the least number of rounds, because the differences between builds are small.
	earlierRounds = 7
	// earlierLimit limits the ratio of CPU times. The margin is for measurement noise.
	earlierLimit = 1.1
)

func earlierLoads(suffix string) []commandLoad {
	l := keyspace.withGoal(earlierLimit)
	return withSuffix(slices.Concat(l.getAndSet(1), l.getAndSet(16)), suffix)
}

// besideEarlier checks that one node and one address cost no more CPU time than in an earlier build.
func (b *bench) besideEarlier() error {
	if b.earlier == "" {
		return errors.New("no binary to compare with; set -earlier")
	}
	name := filepath.Base(b.earlier)
	if old, now := hasProfile(b.earlier), hasProfile(b.cached); old != now {
		name += fmt.Sprintf(" (only the %s build has profile-guided optimization)", map[bool]string{true: "earlier", false: "current"}[old])
	}
	earlier := &bench{cached: b.earlier}
	if err := b.compareEarlierNode(earlier, name); err != nil {
		return err
	}
	if err := b.compareEarlierCluster(earlier, name); err != nil {
		return err
	}
	for _, w := range b.report.rowsOf(earlierChapter) {
		if w.Met == "no" {
			b.violations = append(b.violations, fmt.Sprintf("%s uses %.2f times the CPU time of %s; the limit is %g", w.What, w.Ratio, name, earlierLimit))
		}
	}
	return nil
}

// hasProfile reports whether a binary was built with profile-guided optimization.
func hasProfile(binary string) bool {
	info, err := buildinfo.ReadFile(binary)
	return err == nil && slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool { return s.Key == "-pgo" })
}

func (b *bench) compareEarlierNode(earlier *bench, name string) error {
	specs := []peer.Spec{b.standaloneSpecs()[0], earlier.standaloneSpecs()[0]}
	specs[1].Name = name
	var servers lineup
	defer servers.close()
	if err := servers.addStandalone(specs); err != nil {
		return err
	}
	b.compareLoads(earlierChapter, earlierLoads(", one node"), servers)
	return nil
}

func (b *bench) compareEarlierCluster(earlier *bench, name string) error {
	var servers lineup
	defer servers.close()
	if err := b.addCluster(&servers, "cached", 3, 1); err != nil {
		return err
	}
	if err := earlier.addCluster(&servers, name, 3, 1); err != nil {
		return err
	}
	converged := make(chan error, len(servers))
	for _, p := range servers {
		p.convergeTimeout = b.timed.converge
		go func() { converged <- p.converge() }()
	}
	if err := errors.Join(<-converged, <-converged); err != nil {
		return err
	}
	b.compareLoads(earlierChapter, earlierLoads(", one address"), servers)
	return nil
}
