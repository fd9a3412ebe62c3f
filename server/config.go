package server

import (
	"time"

	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/certs"
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/internal/goheap"
	"github.com/cachedserver/cached/server/internal/listen"
	"github.com/cachedserver/cached/server/internal/sharedconfig"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
)

// followConfig has every setting that may change while the node runs take
// effect, now and at each CONFIG SET. Settings that are read where they are
// used need no line here.
func (srv *Server) followConfig() {
	on := func(names []string, apply func() error) {
		srv.config.OnChanges(names, apply)
	}
	on([]string{
		"proto-max-bulk-len", "lazyfree-lazy-user-del", "lazyfree-lazy-user-flush", "requirepass",
		"hash-max-listpack-entries", "hash-max-listpack-value",
		"zset-max-listpack-entries", "zset-max-listpack-value",
		"set-max-intset-entries", "set-max-listpack-entries", "set-max-listpack-value",
		"list-max-listpack-size", "hll-sparse-max-bytes", "stream-node-max-entries", "stream-node-max-bytes",
	}, srv.adoptSettings)
	on([]string{"maxclients", "timeout", "tcp-keepalive", "client-query-buffer-limit", "client-output-buffer-limit", "maxmemory", "io-coalescing",
		"max-new-connections-per-cycle", "max-new-tls-connections-per-cycle"}, func() error {
		srv.net.SetLimits(srv.networkLimits())
		return nil
	})
	on([]string{"maxmemory", "maxmemory-policy"}, srv.adoptEviction)
	on([]string{"maxmemory", "maxmemory-clients", "client-output-buffer-limit", "repl-backlog-size"}, srv.adoptFloor)
	on([]string{"maxmemory", "maxmemory-clients"}, srv.adoptClientBound)
	on([]string{"value-compression", "value-compression-forced"}, srv.adoptCompression)
	on([]string{"removal-records", "maxmemory"}, srv.adoptRemovalRecords)
	srv.auth.FollowConfig()
	on([]string{"slowlog-log-slower-than", "slowlog-max-len", "commandlog-request-larger-than", "commandlog-large-request-max-len",
		"commandlog-reply-larger-than", "commandlog-large-reply-max-len", "cluster-slot-stats-enabled", "latency-monitor-threshold", "latency-tracking"}, srv.adoptFigures)
	on(certs.Settings(), srv.certs.Load)
	on(listen.AllowSettings(), func() error {
		srv.allowed.Load()
		return nil
	})
	on([]string{"cluster-secret"}, srv.adoptSecrets)
	on([]string{"encryption-key-file"}, srv.encryption.Load)
	on([]string{"strict-order", "strict-keys"}, srv.sessions.AdoptStrictness)
	srv.mode.followConfig() // after TLS and the encryption keys, which new listeners and logs use
	on([]string{"notify-keyspace-events", "cluster-port-events"}, srv.adoptEvents)
	on([]string{"tracking-table-max-keys", "maxmemory"}, srv.sessions.AdoptTableLimits)
	srv.adoptEvents()
	_ = srv.sessions.AdoptTableLimits() // it cannot fail
	_ = srv.adoptFloor()                // it cannot fail
	srv.adoptFigures()
	srv.adoptClientBound()
	_ = srv.adoptCompression()         // it cannot fail
	_ = srv.sessions.AdoptStrictness() // it cannot fail
	_ = srv.adoptRemovalRecords()      // it cannot fail
}

// followMachine adapts a percentage in maxmemory when the container is resized.
func (srv *Server) followMachine() {
	if changed, err := srv.config.FollowMachine(); err != nil {
		srv.logger.Warn("cannot adapt maxmemory to the new memory limit", "limit", srv.config.Machine(), "error", err)
	} else if changed {
		srv.logger.Info("the memory limit of the machine or container has changed", "limit", srv.config.Machine(), "maxmemory", srv.config.Int("maxmemory"))
	}
}

// adoptEviction applies maxmemory and its policy. The policy changes while the higher of the two limits is in
// effect, so that no key is evicted under a combination that the user did not ask for.
func (srv *Server) adoptEviction() error {
	if config.LowerLimit(srv.config.Int("maxmemory"), srv.ks.MaxMemory()) {
		defer srv.mode.adoptMaxMemory()
	} else {
		srv.mode.adoptMaxMemory()
	}
	if policy := srv.config.String("maxmemory-policy"); policy != srv.ks.Policy() {
		return srv.ks.SetPolicy(policy)
	}
	return nil
}

// adoptSettings puts in place what each command reads.
func (srv *Server) adoptSettings() error {
	settings := sharedconfig.CommandSettings(srv.config)
	srv.settings.Store(settings)
	srv.sessions.SetMaxBulk(int(settings.MaxString))
	return nil
}

func (srv *Server) adoptFigures() error {
	cfg, st := srv.config, srv.stats
	st.Slowlog.SetThreshold(cfg.Duration("slowlog-log-slower-than", time.Microsecond).Microseconds())
	st.Slowlog.SetMax(int(cfg.Int("slowlog-max-len")))
	st.LargeRequests.SetThreshold(cfg.Int("commandlog-request-larger-than"))
	st.LargeRequests.SetMax(int(cfg.Int("commandlog-large-request-max-len")))
	st.LargeReplies.SetThreshold(cfg.Int("commandlog-reply-larger-than"))
	st.LargeReplies.SetMax(int(cfg.Int("commandlog-large-reply-max-len")))
	st.Latency.SetThreshold(cfg.Int("latency-monitor-threshold"))
	st.SetCountSlots(cfg.Bool("cluster-slot-stats-enabled"))
	st.SetTracking(cfg.Bool("latency-tracking"))
	return nil
}

func (srv *Server) networkLimits() network.Limits {
	cfg := srv.config
	l := network.Limits{
		MaxClients:  int(cfg.Int("maxclients")),
		Coalesce:    cfg.Bool("io-coalescing"),
		Idle:        time.Duration(cfg.Int("timeout")) * time.Second,
		KeepAlive:   time.Duration(cfg.Int("tcp-keepalive")) * time.Second,
		QueryBuffer: int(cfg.Int("client-query-buffer-limit")),

		AcceptsPerCycle:    int(cfg.Int("max-new-connections-per-cycle")),
		HandshakesPerCycle: int(cfg.Int("max-new-tls-connections-per-cycle")),
	}
	if bound := cfg.Int("maxmemory"); bound > 0 {
		l.PartialTotal = int(reserve.PartialRequests.Of(bound))
		l.UnreadTotal = int(reserve.UnreadReplies.Of(bound))
		l.BufferTotal = int(reserve.BuffersWhenFull.Of(bound))
		l.OverflowTotal = int(reserve.Lagging.Of(bound))
		l.CopiesInput = srv.clustered()
		l.MemoryFull = func() bool { return srv.heap.Free() == 0 }
		l.Backlogs = srv.backlogs
		l.MayClose = srv.sessions.MayCloseStalled
	}
	out := cfg.OutputLimits()
	for class, from := range map[network.Class]config.OutputLimit{
		network.Normal: out.Normal, network.Replica: out.Replica, network.PubSub: out.PubSub,
	} {
		l.Output[class] = network.OutputLimit{
			Hard: int(from.Hard), Soft: int(from.Soft), SoftTime: time.Duration(from.Seconds) * time.Second,
		}
	}
	if l.Output[network.PubSub] == network.DefaultLimits().Output[network.PubSub] { // an operator's own limit stands
		l.CloseStalled = func() bool { return srv.heap.Free() == 0 }
	}
	return l
}

// adoptClientBound bounds what clients' buffers hold together. Without
// maxmemory-clients it is half of maxmemory: values give way to buffers, since
// all is counted, but not without end. What follows from maxmemory leaves room for some clients,
// or nobody could connect to correct a maxmemory that is far too small.
func (srv *Server) adoptClientBound() error {
	bound, limit := srv.config.MaxMemoryClients(), srv.config.Int("maxmemory")
	if bound <= 0 && limit > 0 {
		bound = reserve.ClientBuffers.Of(limit)
	}
	if limit > 0 && srv.config.Int("maxmemory-clients") <= 0 {
		bound = max(bound, reserve.ClientBuffers.Min())
	}
	srv.sessions.SetClientBound(bound)
	goheap.SetLimit(bound)
	srv.cron.wakeNow()
	return nil
}

// adoptEvents applies the settings of keyspace notifications.
func (srv *Server) adoptEvents() error {
	srv.engine.Hear(srv.events.SetClasses(srv.config.String("notify-keyspace-events")))
	srv.events.SetScope(srv.config.String("cluster-port-events"))
	return nil
}

// Reload rereads the configuration file, the certificates, the encryption keys and the ACL file.
// A file with an error is logged and has no effect.
func (srv *Server) Reload() {
	srv.logger.Info("reloading settings, certificates and users")
	defer srv.recorder.WatchReload()()
	if err := srv.shared.Reload(); err != nil {
		srv.logger.Warn("cannot reload the configuration; keeping the current settings", "err", err)
	}
	srv.certs.Reload()
	if err := srv.encryption.Load(); err != nil {
		srv.logger.Warn("cannot reload the encryption keys; keeping the current keys", "err", err)
	}
	srv.auth.Reload(srv.shared)
}

func (srv *Server) adoptRemovalRecords() error {
	srv.ks.RecordRemovals(srv.config.Bool("removal-records"), srv.config.Int("maxmemory"))
	return nil
}

// adoptSecrets applies a change of cluster-secret to a running cluster node.
func (srv *Server) adoptSecrets() error {
	if node := srv.Node(); node != nil {
		return node.SetSecrets(clustersetup.Secrets(srv.config)) //nolint:wrapcheck // it is the reply to CONFIG SET
	}
	return nil
}

func (srv *Server) sharedConfigOptions() sharedconfig.Options {
	return sharedconfig.Options{
		Config: srv.config, Users: srv.auth, Scripts: srv.scripts.Interpreter, Journal: libraryJournal{srv}, Disk: srv.disk, Logger: srv.logger,
	}
}

// libraryJournal implements sharedconfig.Journal.
type libraryJournal struct{ srv *Server }

func (j libraryJournal) RecordLibraries() {
	j.srv.libraries().Record(j.srv.engine)
	j.srv.feeds.RecordLibraries()
}

// clusterSettings implements clusteradmin.SharedConfig and sharedconfig.Admission.
type clusterSettings struct{ srv *Server }

func (c clusterSettings) Joining() bool { return c.srv.joining.Closed() }

func (c clusterSettings) Settings() map[string]string { return c.srv.shared.ClusterSettings() }

func (c clusterSettings) Preview(pairs []string, local bool) (config.Preview, error) {
	return c.srv.shared.Preview(pairs, local)
}

func (c clusterSettings) Save(names []string) error { return c.srv.shared.Save(names) }

func (c clusterSettings) Stage(pairs []string) error { return c.srv.shared.Stage(pairs) }

func (c clusterSettings) Restart() config.Restart { return c.srv.shared.Restart() }
