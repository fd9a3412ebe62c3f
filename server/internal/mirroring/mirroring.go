// Package mirroring manages the mirrors of a cluster and implements the MIRROR command.
//
// The cluster metadata stores each mirror's definition under its name, so every node knows all mirrors.
// This package edits those definitions, starts and stops the senders to match them, and collects their
// statistics. The senders, which run on the leaders of partitions, are in package mirror.
package mirroring

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/mirror"
	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/store"
)

// maxLag is the lag above which a mirror is reported as a problem.
const maxLag = 30 * time.Second

// Options are the dependencies of Mirrors.
type Options struct {
	Member   *membership.Membership
	Keyspace *store.Keyspace
	Dial     func(ctx context.Context, addr string) (net.Conn, error)
	Logger   *slog.Logger
	Now      func() time.Time
	Joining  func() bool // reports whether the node has started and does not serve clients yet

	Retention    func() retention.Settings
	DialTrusting func(ctx context.Context, addr, authority string) (net.Conn, error)
}

// Mirrors runs a node's part of every mirror. On a standalone node it stays empty.
type Mirrors struct {
	o       Options
	shards  *shard.Log // set by Attach
	senders mirror.Group
	hold    hold
}

// New returns an empty set of mirrors.
func New(o Options) *Mirrors {
	m := &Mirrors{o: o}
	m.hold.ctx, m.hold.stop = context.WithCancel(context.Background())
	return m
}

// Attach sets the log whose changes are mirrored. A cluster node calls it once, before Adopt.
// The log is not an option of New, because it needs this observer for its own construction.
func (m *Mirrors) Attach(shards *shard.Log) {
	m.shards = shards
	m.senders.DialTrusting = m.o.DialTrusting
	m.senders.Options = mirror.Options{Source: shards, Keyspace: m.o.Keyspace, Dial: m.o.Dial, Logger: m.o.Logger, Retention: m.o.Retention}
}

// Observe implements fsm.Observer. It notifies the senders that a mirrored key has changed.
func (m *Mirrors) Observe(c fsm.Change) {
	if c.Kind == fsm.Conflicted {
		m.senders.Conflict(c.Partition, c.DB, c.Key, c.Mark)
	} else {
		m.senders.Marked(c.Partition, c.DB, c.Key, c.Mark)
	}
}

// Origin describes the cluster that has written a mark's version, or returns "" if this one has.
func (m *Mirrors) Origin(mark store.Mark) string {
	if m.shards == nil || mark.Writer == 0 || mark.Writer == m.shards.ClusterNumber() {
		return ""
	}
	if name := m.senders.NameOf(mark.Writer); name != "" {
		return fmt.Sprintf("the cluster of mirror %q", name)
	}
	return fmt.Sprintf("cluster %d, which mirrors to this one", mark.Writer)
}

// Close stops all senders and waits for them.
func (m *Mirrors) Close() {
	m.hold.watching.Do(func() {}) // a later Adopt starts nothing
	m.hold.stop()
	m.senders.Close()
	m.hold.work.Wait()
}

// Adopt starts and stops senders to match the definitions in the metadata.
func (m *Mirrors) Adopt(s *meta.State) {
	var marked []marks.Mirror
	var targets []mirror.Target
	var held []string
	for _, name := range slices.Sorted(maps.Keys(s.Mirrors)) {
		d, err := decodeDefinition(s.Mirrors[name])
		if err != nil {
			m.o.Logger.Error("cannot parse a mirror definition in the cluster metadata; this node will not run that mirror", "mirror", name, "err", err)
			continue
		}
		namesOnly := d.Mode == modeInvalidate
		if !namesOnly {
			held = append(held, d.Prefixes...)
		}
		marked = append(marked, marks.Mirror{Name: name, Version: d.Version, Prefixes: d.Prefixes, Names: namesOnly})
		targets = append(targets, mirror.Target{
			Name: name, Version: d.Version, Addresses: d.Addresses, Prefixes: d.Prefixes, Names: namesOnly, User: d.User, Password: d.Password,
			Authority: d.Authority,
		})
	}
	m.shards.SetMirrors(marked)
	m.senders.Set(targets)
	m.adoptHeld(held)
}

// Figures returns the statistics of this node's senders.
func (m *Mirrors) Figures() []mirror.Figures {
	list := m.senders.Figures()
	if len(list) == 0 {
		return nil
	}
	holding := !m.hold.watched.Load() && m.o.Joining() || m.hold.barrier.Closed()
	for i := range list {
		list[i].Holding = holding
	}
	return list
}

// ServeFigures handles membership.CallMirrors, with which another node asks for Figures.
func (m *Mirrors) ServeFigures(_ cluster.NodeID, _ []byte, reply func([]byte)) {
	b, err := json.Marshal(m.Figures())
	if err != nil {
		b = nil
	}
	reply(b)
}

// clusterFigures returns the statistics of each mirror, summed over all reachable nodes.
func (m *Mirrors) clusterFigures() map[string]mirror.Figures {
	reports := m.Figures()
	m.o.Member.AskPeers(membership.CallMirrors, nil, func(answer []byte) bool {
		var list []mirror.Figures
		if json.Unmarshal(answer, &list) == nil {
			reports = append(reports, list...)
		}
		return false
	})
	return sumReports(reports)
}

// sumReports adds up the nodes' reports for each mirror. No node reports a partition whose leader is changing or
// unreachable. Such a partition counts as one unsent change, so that the mirror does not appear to have caught up.
func sumReports(reports []mirror.Figures) map[string]mirror.Figures {
	sum := map[string]mirror.Figures{}
	for _, f := range reports {
		sum[f.Name] = sum[f.Name].Add(f)
	}
	for name, f := range sum {
		f.ToSend += int64(strings.Count(f.Led+f.LedCache, "0"))
		sum[name] = f
	}
	return sum
}

// Problems returns the mirrors that are failing or lagging. The cluster node must have started.
func (m *Mirrors) Problems() []cluster.Problem {
	if len(m.o.Member.Node().Meta().Mirrors) == 0 {
		return nil
	}
	return problemsOf(m.clusterFigures())
}

func problemsOf(figures map[string]mirror.Figures) (list []cluster.Problem) {
	if slices.ContainsFunc(slices.Collect(maps.Values(figures)), func(f mirror.Figures) bool { return f.Holding }) {
		list = append(list, cluster.Problem{What: "writes to mirrored keys wait until this cluster has caught up with the other regions",
			Remedy: "wait, for at most five minutes. The mirrors of the other regions show the progress (docs/operate/mirrors.md)"})
	}
	for _, name := range slices.Sorted(maps.Keys(figures)) {
		f := figures[name]
		what := fmt.Sprintf("mirror %s is %s behind", name, f.Lag.Round(time.Second))
		switch {
		case f.Fault != "":
			if what += " and"; f.Lag < time.Second {
				what = "mirror " + name
			}
			list = append(list, cluster.Problem{What: what + " has stalled: " + f.Fault, Remedy: "the mirror retries automatically. If the target has come back empty, or has new hosts or a new CA, run cached connect again (docs/operate/mirrors.md)"})
		case f.Lag > maxLag:
			list = append(list, cluster.Problem{What: what, Remedy: "if the mirror is new, wait for it to catch up. If the lag keeps growing, lower the write rate or add bandwidth between the clusters"})
		case f.Refused > 0:
			list = append(list, cluster.Problem{What: fmt.Sprintf("the target of mirror %s refuses to store %d keys: %s", name, f.Refused, f.Refusal),
				Remedy: "resolve the error on the target cluster. The mirror retries the keys automatically"})
		}
		if f.Undecided != "" {
			list = append(list, cluster.Problem{What: "mirror " + name + ": " + f.Undecided,
				Remedy: "delete those keys again, for example by ending all sessions from before the outage. This report lasts for an hour"})
		}
	}
	return list
}
