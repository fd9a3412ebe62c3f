package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/advice"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/advisor"
	"github.com/cachedserver/cached/server/internal/clusteradmin"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/internal/keystats"
	"github.com/cachedserver/cached/server/internal/recorder"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/stats"
	"github.com/cachedserver/cached/server/store"
)

// Ready says why this node should get no clients yet; nil: it may have them.
func (srv *Server) Ready() error {
	if srv.Node() == nil {
		return nil
	}
	if ready, why := srv.Node().Ready(); !ready {
		return errors.New(why)
	}
	return srv.reachable()
}

// reachable says why clients should not come although the node has all its replicas.
func (srv *Server) reachable() error {
	if srv.Node().Meta().Born() && srv.joining.Closed() {
		return errNotInForce
	}
	if srv.loads() {
		return errImporting
	}
	if srv.outages.CutOff() {
		return errCutOff
	}
	return nil
}

// Vitals returns the statistics that this node contributes to a status.
func (srv *Server) Vitals() cluster.Vitals {
	m, keys := srv.ks.Memory(), int64(0)
	for _, db := range srv.ks.Stats().Databases {
		keys += int64(db.Keys)
	}
	last, unready := srv.recorder.Last(), ""
	if srv.Node() != nil { // others may ask before the start is over
		if err := srv.reachable(); err != nil {
			unready = err.Error()
		}
	}
	persistence := cluster.PersistenceNone
	if srv.config.Bool("appendonly") {
		persistence = cluster.PersistenceLog
	} else if srv.savesReplicas() {
		persistence = cluster.PersistenceSave
	}
	data := cluster.DataMemory{Protected: m.Protected, Cached: max(m.Stored()-m.Protected, 0)}
	if srv.ks.MaxMemory() > 0 {
		data.Free = max(srv.ks.Capacity()-m.Stored(), 0)
	}
	return cluster.Vitals{
		Data: data, Persistence: persistence, Symptoms: srv.samples.symptoms.Report(),

		MemoryUsed: m.Used, MemoryMax: srv.ks.MaxMemory(), Dataset: m.Dataset, Keys: keys, Protected: m.ProtectedRatio,
		Commands: last[activity.Commands], P99: last[activity.P99], Unready: unready, Certificates: srv.certs.Expiry(),
	}
}

func (srv *Server) openClusterAdmin() {
	srv.clusterAdmin = clusteradmin.New(clusteradmin.Options{
		Config: srv.config, Stats: srv.stats, Member: &srv.member,
		Reports: nodeReports{srv}, Shared: clusterSettings{srv}, Partitions: srv.cluster.admin,
	})
}

// Status returns the cluster's status. It returns an error on a standalone node.
func (srv *Server) Status(ctx context.Context) (*cluster.Status, error) {
	switch {
	case !srv.clustered():
		return nil, admin.ErrStandalone
	case srv.Node() == nil:
		return cluster.StartingStatus(srv.config.String("cluster-name")), nil
	}
	st := srv.Node().Status(ctx)
	st.Problems = append(st.Problems, srv.mirrors.Problems()...)
	if st.State == "ok" && len(st.Problems) > 0 {
		st.State = "degraded"
	}
	st.Lookups = srv.recorder.RecentLookups()
	return st, nil
}

// nodeReports implements clusteradmin.Reports.
type nodeReports struct{ srv *Server }

func (r nodeReports) History() *activity.History { return r.srv.History() }

func (r nodeReports) Activity(may func(string) bool) *activity.Now { return r.srv.Activity(may) }

func (r nodeReports) Status(ctx context.Context) (*cluster.Status, error) { return r.srv.Status(ctx) }

func (srv *Server) startAdvisor() {
	srv.advisor = advisor.Start(advisor.Options{Config: srv.config, Keyspace: srv.ks, Member: &srv.member, Clustered: srv.clustered()})
}

// Advice returns the predicted hit ratios of the whole cache.
func (srv *Server) Advice() *advice.Report { return srv.advisor.Report() }

func (r nodeReports) Advice() *advice.Report { return r.srv.Advice() }

func (srv *Server) newKeyStats() *keystats.Reporter {
	return keystats.New(keystats.Options{
		Keyspace: srv.ks, Stats: srv.stats, HotKeys: srv.hotKeys.Sampled(), Member: &srv.member, Now: srv.Now, AppliedTime: srv.mode.appliedTime,
		Slow:   func() []activity.SlowCommand { return srv.recorder.SlowCommands() },
		Origin: func(m store.Mark) string { return srv.mirrors.Origin(m) },
	})
}

// Keys reports prefixes, large keys, hot keys and slow commands. may reports whether the user may run a command.
func (srv *Server) Keys(q activity.KeysQuery, may func(command string) bool) *activity.Keys {
	return srv.keyStats.Report(q, may)
}

// KeyMetrics returns the cluster's prefixes without waiting for slow nodes. It returns nil if the user may not see them.
func (srv *Server) KeyMetrics(may func(command string) bool) *activity.Keys {
	return srv.keyStats.ForMetrics(may)
}

func (r nodeReports) Keys(q activity.KeysQuery, may func(string) bool) *activity.Keys {
	return r.srv.Keys(q, may)
}

// Explain describes a key, or the reason why it is missing. may reports whether the user may run a command.
func (srv *Server) Explain(db int, key []byte, may func(command string) bool) (*activity.Explanation, error) {
	return srv.keyStats.Explain(db, key, may)
}

func (r nodeReports) Explain(db int, key []byte, may func(string) bool) (*activity.Explanation, error) {
	return r.srv.Explain(db, key, may)
}

func (srv *Server) newRecorder() *recorder.Recorder {
	return recorder.New(recorder.Options{
		Node: recorderNode{srv}, Config: srv.config, Keyspace: srv.ks, Table: srv.table, Stats: srv.stats,
		HotKeys: srv.hotKeys.Sampled(), Member: &srv.member, Outages: srv.outages, OnLookups: srv.keyStats.CollectLookups, OnStep: srv.keyStats.SampleDatabases,
		Mirrors: srv.mirrors.Figures, Logger: srv.logger, EventFile: srv.eventFile, Keys: srv.encryption.Ring(),
		Version: Version, Started: srv.started, Now: srv.Now, Shards: srv.cluster.traffic, Databases: srv.databases,
	})
}

// databases returns the statistics of the whole cluster's databases.
func (srv *Server) databases() []store.DBStats {
	if shards := srv.cluster.shards; shards != nil {
		return shards.Databases("")
	}
	return srv.ks.Stats().Databases
}

// eventFile returns the file for the timeline of events, or "" if the user has not asked for data on disk.
func (srv *Server) eventFile() string {
	if srv.o.AnyPort || !srv.config.Bool("appendonly") && !(srv.disk.SavePoints() && srv.config.SnapshotsRequested()) {
		return ""
	}
	name := "events.json"
	if srv.clustered() || persist.HasOwnSnapshot(srv.config) { // the nodes of one machine may share dir
		name = fmt.Sprintf("events-%d.json", srv.config.BasePort())
	}
	return filepath.Join(srv.config.String("dir"), name)
}

func (r nodeReports) Events() []activity.Event { return r.srv.recorder.Events() }

// Activity returns the current state of the node. may reports whether the user may run a command. Keys,
// arguments and clients are included only if the user may run the command that shows them.
func (srv *Server) Activity(may func(command string) bool) *activity.Now {
	return srv.recorder.Activity(portOf(cmp.Or(srv.Addr(), srv.AddrTLS())), may)
}

// RecentLookups returns the lookup rates of the cluster, or of a standalone node.
func (srv *Server) RecentLookups() *cluster.Lookups { return srv.recorder.RecentLookups() }

// History returns the node's time series of the last hour.
func (srv *Server) History() *activity.History { return srv.recorder.History() }

// Replies returns the total statistics of all commands except the blocking ones.
func (srv *Server) Replies() *stats.Reading { return srv.recorder.Replies() }

// recorderNode implements recorder.Node.
type recorderNode struct{ srv *Server }

func (n recorderNode) Usage() *info.Usage  { return n.srv.usage() }
func (n recorderNode) TakesClients() error { return n.srv.TakesClients() }
func (n recorderNode) BlockedClients() int { return n.srv.sessions.BlockedClients() }

func (n recorderNode) LargestClients(limit int) []activity.Client {
	return n.srv.sessions.LargestClients(limit)
}
