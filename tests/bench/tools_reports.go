package main

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

// scanReuse is a little longer than a node reuses a scan, per key.
const scanReuse = 21 * time.Microsecond

// reportTool is a report of one deployment.
type reportTool struct {
	name  string
	of    *endpoint
	run   func(*endpoint) error
	scans bool // it may reuse the previous scan of the keys
}

// reports measures the reports of three nodes, first without keys.
func (r *toolRun) reports() error {
	var servers lineup
	defer servers.close()
	if err := r.addShapes(&servers, []clusterShape{onePartition}, 0); err != nil {
		return err
	}
	if err := servers.addStandalone([]peer.Spec{r.rivals[0].spec()}); err != nil {
		return err
	}
	ours, baseline := servers[0], servers[1]
	reports := []reportTool{
		{"`bigkeys`", baseline, r.script(`"$cli" -p $port --bigkeys`), false},
		{"`bigkeys`", ours, r.script(`"$cached" bigkeys --addr $addr`), true},
		{"`prefixes`", ours, r.script(`"$cached" prefixes --addr $addr`), true},
		{"`status`", ours, r.script(`"$cached" status --addr $addr`), false},
		{"`advise`", ours, r.script(`"$cached" advise --addr $addr`), false},
		{"`/metrics`", ours, fetch("metrics"), true},
		{"the console's API", ours, fetch("api/v1/status", "api/v1/nodes", "api/v1/partitions", "api/v1/activity", "api/v1/history", "api/v1/keys"), true},
	}
	if err := r.timeReports(reports, 0, "No keys, ms"); err != nil {
		return err
	}
	return forEach(toolSizes, func(keys int) error {
		err := forEach(servers, func(p *endpoint) error {
			return errors.Join(p.must("FLUSHALL", "SYNC"), r.pipe(keys)(p), p.checkKeys(keys))
		})
		if err != nil {
			return err
		}
		ours.settle()
		return r.timeReports(reports, keys, keysUnit(keys))
	})
}

func (r *toolRun) timeReports(reports []reportTool, keys int, unit string) error {
	return forEach(slices.Repeat(reports, r.pairs), func(t reportTool) error {
		if t.scans && keys > 0 { // make the previous scan outdated
			if err := t.of.must("RPUSH", "queue:7", "job-with-a-name-that-makes-the-list-grow"); err != nil {
				return err
			}
			time.Sleep(time.Duration(keys) * scanReuse)
		}
		return r.measure(timing{t.name, t.of.name, unit}, func() error { return t.run(t.of) })
	})
}

// fetch returns a function that reads some paths from the HTTP port of a cluster's first node.
func fetch(paths ...string) func(*endpoint) error {
	return func(p *endpoint) error {
		return forEach(paths, func(path string) error {
			if code, body := p.cluster.Node(0).Get("/" + path); code != http.StatusOK {
				return fmt.Errorf("/%s: status %d: %s", path, code, body)
			}
			return nil
		})
	}
}
