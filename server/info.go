package server

import (
	"cmp"
	"time"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/internal/handshake"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/internal/replication"
	"github.com/cachedserver/cached/server/internal/session"
	"github.com/cachedserver/cached/server/pubsub"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/stats"
)

// This file copies the node's state into an info.Snapshot. Package info has the text.

// Info returns the INFO sections with the given names. "default" (or no name), "all" and
// "everything" name sets of sections. The metrics of the HTTP port are derived from the result.
func (srv *Server) Info(names ...string) []stats.Section {
	set := info.Select(names...)
	return srv.infoSnapshot(srv.usage(), infoRequest{sections: set}).Render(set)
}

// infoRequest names the sections to collect and their reader.
type infoRequest struct {
	sections info.Sections
	client   session.InfoClient // nil for the HTTP port
}

// usage reads the counters that INFO, MEMORY and the console share. It takes the stripes.
func (srv *Server) usage() *info.Usage {
	u := &info.Usage{
		Time: time.Now(), Started: srv.started,
		Keyspace: srv.ks.Stats(), Store: srv.ks.Memory(), Network: srv.net.Stats(),
		Overload: srv.cpu.Overload(), Symptoms: srv.samples.symptoms.Report(),
	}
	u.Store.Accounts.Attribute(reserve.Heap, srv.heapOwners())
	u.Process = srv.samples.processUsage(u.Time)
	srv.samples.peak(u.Store.Used)
	u.PeakMemory, u.StartupMemory = srv.samples.peakBytes.Load(), srv.samples.startupBytes
	return u
}

// heapOwners estimates the parts of the Go heap that have a known owner but no charge of their own.
func (srv *Server) heapOwners() reserve.Balances {
	owners := reserve.Balances{reserve.Clients: int64(srv.net.Len()) * session.Size, reserve.TLS: srv.net.TLSMemory()}
	owners[reserve.Advisor], owners[reserve.FreeBuffers] = srv.advisor.Bytes(), bufpool.Read().FreeBytes
	owners[reserve.Removals] = srv.ks.RemovalBytes()
	if node := srv.member.Node(); node != nil {
		owners[reserve.RaftLogs] = node.LogBytes()
		owners[reserve.Replies] = srv.cluster.shards.HeldReplyBytes()
	}
	return owners
}

// infoCollectors lists the sections that each collector is needed for.
var infoCollectors = []struct {
	sections info.Sections
	collect  func(*Server, *info.Snapshot)
}{
	{info.SectionServer, collectServer},
	{info.SectionClients, collectClients},
	{info.SectionMemory, collectMemory},
	{info.SectionPersistence, collectPersistence},
	{info.SectionStats, collectStats},
	{info.SectionCPU, collectCPU},
	{info.SectionReplication, collectReplication},
	{info.SectionCommandstats, func(srv *Server, s *info.Snapshot) { s.Commands = srv.stats.Commands() }},
	{info.SectionWaitstats, func(srv *Server, s *info.Snapshot) { s.Waits = srv.sessions.Waits() }},
	{info.SectionTLS, func(srv *Server, s *info.Snapshot) { s.Certificates = srv.certs.Expiry() }},
	{info.SectionErrorstats, func(srv *Server, s *info.Snapshot) { s.Errors = srv.stats.Errors.Counts() }},
	{info.SectionLatencystats, collectLatencies},
	{info.SectionKeyspace, func(srv *Server, s *info.Snapshot) { s.KeyspaceTime = srv.Now().UnixMilli() }},
	{info.SectionPrefixes, func(srv *Server, s *info.Snapshot) { s.Prefixes = srv.ks.PrefixUses() }},
	{info.SectionDatabases, func(srv *Server, s *info.Snapshot) { s.Databases = srv.keyStats.LocalDatabases() }},
	{info.SectionMirrors, func(srv *Server, s *info.Snapshot) { s.Mirrors = srv.mirrors.Figures() }},
}

// infoSnapshot collects only the requested sections, because a script that holds stripes may call it.
func (srv *Server) infoSnapshot(usage *info.Usage, r infoRequest) *info.Snapshot {
	s := &info.Snapshot{Usage: *usage}
	srv.mode.collectInfo(s, r) // first, because it may wait for other nodes
	for _, c := range infoCollectors {
		if r.sections.Has(c.sections) {
			c.collect(srv, s)
		}
	}
	return s
}

func collectServer(srv *Server, s *info.Snapshot) {
	cfg := srv.config
	s.Server = info.Server{
		Version: Version, RunID: cmp.Or(s.Server.RunID, srv.runID), Zone: cfg.String("zone"), Supervised: cfg.String("supervised"), ConfigFile: cfg.File(),
		Port: cmp.Or(cfg.Int("port"), cfg.Int("tls-port")), Hz: cfg.Int("hz"), Loops: srv.net.Loops(),
		Listeners: srv.ports.Addrs().InfoLines(),
	}
}

func collectClients(srv *Server, s *info.Snapshot) {
	c := &s.Clients
	c.Max = srv.config.Int("maxclients")
	c.Blocked, c.BlockedWithTimeout = srv.sessions.BlockedClients(), srv.sessions.Figures().BlockedWithTimeout
	c.BlockingKeys, c.BlockingKeysOnNoKey = srv.engine.WaitedKeys()
	c.Tracking = srv.tracking.Clients()
	c.LargestInput, c.LargestOutput = s.Network.LargestInput, s.Network.LargestOutput
}

func collectMemory(srv *Server, s *info.Snapshot) {
	m := &s.Memory
	m.Machine, m.Max, m.Policy = srv.config.Machine(), srv.ks.MaxMemory(), srv.config.String("maxmemory-policy")
	m.ClientBuffers = srv.sessions.Figures().Bytes
	m.Scripts, m.ScriptBytes, _ = srv.scripts.Count()
	for _, lib := range srv.scripts.Libraries() {
		m.Libraries++
		m.Functions += len(lib.Functions)
		m.FunctionBytes += len(lib.Code)
	}
	m.LuaStates = srv.scripts.States()
}

func collectPersistence(srv *Server, s *info.Snapshot) {
	p := &s.Persistence
	p.Info, p.Load = srv.disk.Info(), info.LoadOf(srv.disk.Progress())
	p.EncryptionKey, p.OlderFiles = srv.encryption.Ring().Keys().ID(), srv.encryption.OutdatedFiles()
}

func collectStats(srv *Server, s *info.Snapshot) {
	rate, denied := srv.stats.Rates.PerSecond, srv.auth.Denials
	st := &s.Stats
	st.Calls, st.CommandUsec = srv.stats.Totals()
	st.Errors = srv.stats.Errors.Total()
	st.Rates = info.Rates{
		Calls: rate(rateOps), BytesIn: rate(rateInput), BytesOut: rate(rateOutput), Cycles: rate(rateCycles), BusyNs: rate(rateBusy),
	}
	st.Symptoms, st.EvictedQueues = string(srv.samples.symptoms.Report()), srv.evictedQueues()
	_, _, st.EvictedScripts = srv.scripts.Count()
	st.LostWatches = srv.stats.LostWatches.Load()
	st.FullSyncs, st.PartialSyncs, st.RefusedPartialSyncs = srv.replicas.Syncs()
	st.BackgroundMs, st.EvictedClients = srv.expireCycleMs(), srv.sessions.Figures().Evicted
	st.Channels, st.Patterns, st.ShardChannels = srv.pubsub.Len(pubsub.Channels), srv.pubsub.Len(pubsub.Patterns), srv.pubsub.Len(pubsub.Shards)
	st.TrackedKeys, st.TrackedItems, st.TrackedPrefixes = srv.tracking.Figures()
	st.Denied = info.Denied{
		Auth: denied(acl.ByAuth), Command: denied(acl.ByCommand), Key: denied(acl.ByKey), Channel: denied(acl.ByChannel),
		Certificate: denied(acl.ByCertificate), Database: denied(acl.ByDatabase),
		Handshakes: int64(srv.handshakes.Total()), Addresses: int64(srv.allowed.Refused()),
	}
}

func collectCPU(srv *Server, s *info.Snapshot) {
	s.Handshakes, s.ScriptTime = handshake.ReadStats(), srv.scripts.RunTime()
}

func collectReplication(srv *Server, s *info.Snapshot) {
	r, cfg := &s.Replication, srv.config
	r.Position = srv.replicas.Position()
	if link := srv.master.Link(); link != nil {
		r.Master = &info.Master{
			Figures: link.Figures(), Position: link.Position(), Load: info.LoadOf(srv.disk.Progress()),
			Priority: cfg.Int("replica-priority"), ReadOnly: cfg.Bool("replica-read-only"),
			FailedCommands: srv.master.Failures(), LastFailure: srv.master.LastFailure(),
		}
		r.Master.Host, r.Master.Port = srv.master.Master()
	}
	for _, replica := range srv.replicas.List() {
		r.Replicas = append(r.Replicas, replica.Status(s.Time))
	}
	r.MinReplicas, r.GoodReplicas = cfg.Int("min-replicas-to-write"), srv.replicas.Good()
	if node := srv.Node(); node != nil {
		r.GoodReplicas = replication.LiveFollowers(node.Topology())
	}
	r.BacklogFirst, r.BacklogLen, r.BacklogActive = srv.replicas.Backlog()
	r.BacklogSize = cfg.Int("repl-backlog-size")
}

func collectLatencies(srv *Server, s *info.Snapshot) {
	s.Percentiles = srv.config.Words("latency-tracking-info-percentiles")
	srv.stats.Histograms(func(name string, h *stats.Histogram) {
		s.Latencies = append(s.Latencies, info.Latency{Command: name, Histogram: h})
	})
}
