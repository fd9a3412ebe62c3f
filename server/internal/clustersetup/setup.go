// Package clustersetup derives a node's place in a cluster from its configuration and its data directory.
//
// Startup uses it in three steps. Resume finds an existing identity and may turn cluster mode on.
// Setup.Partitions discovers the partition count, which the keyspace needs before the node can join.
// Setup.Options then supplies the addresses and credentials for the cluster node, which package server starts.
package clustersetup

import (
	"cmp"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/certs"
	"github.com/cachedserver/cached/server/reserve"
)

// waitForFirstNode is how long a joining node waits to learn the partition count, which it cannot change
// without a restart.
const waitForFirstNode = 3 * time.Second

// Setup computes the options of a cluster node.
type Setup struct {
	cfg    *config.Config
	logger *slog.Logger
	certs  *certs.Store
	users  *acl.Users
	test   *TestNode
}

// TestNode describes a node that runs beside others in a test. It uses free ports, and does not
// authenticate other nodes with passwords. The fields are those of cluster.Options.
type TestNode struct {
	Dir       string
	Protocol  uint32
	Heartbeat time.Duration
}

// New returns a Setup. Outside of tests, test is nil.
func New(cfg *config.Config, logger *slog.Logger, certs *certs.Store, users *acl.Users, test *TestNode) *Setup {
	return &Setup{cfg: cfg, logger: logger, certs: certs, users: users, test: test}
}

// Dir returns the directory that holds the node's identity, or "" if the node has no TCP port.
func Dir(cfg *config.Config) string {
	if port := cfg.BasePort(); port > 0 {
		return dirOfPort(cfg, port)
	}
	return ""
}

func dirOfPort(cfg *config.Config, port int) string {
	return filepath.Join(cfg.String("dir"), config.ClusterFolder+strconv.Itoa(port))
}

// Enabled reports whether the configuration asks for cluster mode.
func Enabled(cfg *config.Config) bool {
	return cfg.Bool("cluster-enabled") || cfg.String("join") != ""
}

// LogBytes returns the memory limit of the Raft logs, which count towards maxmemory.
func LogBytes(cfg *config.Config) int64 {
	if limit := cfg.Int("maxmemory"); limit > 0 {
		return reserve.LogEntries.Of(limit)
	}
	return reserve.LogEntries.Max()
}

// Partitions returns the partition count of the cluster that the node belongs to or will join, and corrects
// the setting if it differs. For a new or unreachable cluster it returns the configured count.
func (s *Setup) Partitions() int {
	configured := int(s.cfg.Int("partitions"))
	o, err := s.contactOptions()
	if err != nil {
		return configured // Options reports the error
	}
	actual, known := cluster.PartitionsOf(o)
	// The first node may be starting at the same time.
	waits := len(o.Join) > 0 && !s.cfg.Given("partitions") && s.cfg.Int("bootstrap-expect") == 0
	for end := time.Now().Add(waitForFirstNode); waits && !known && time.Now().Before(end); {
		time.Sleep(200 * time.Millisecond)
		actual, known = cluster.PartitionsOf(o)
	}
	if !known || actual == configured {
		return configured
	}
	s.adoptPartitions(strconv.Itoa(actual))
	return actual
}

// AdoptLayout corrects the partitions setting from the metadata. Partitions cannot distinguish 16 from auto.
func (s *Setup) AdoptLayout(state *meta.State) {
	switch auto := s.cfg.String("partitions") == "auto"; {
	case !state.Born() || auto == (state.Split != nil):
	case auto:
		s.adoptPartitions(strconv.Itoa(state.MaxPartitions()))
	default:
		s.adoptPartitions("auto")
	}
}

// adoptPartitions replaces the setting with actual, which is a number or "auto". It warns if the user has set another value.
func (s *Setup) adoptPartitions(actual string) {
	if s.cfg.Given("partitions") {
		s.logger.Warn(fmt.Sprintf("ignoring the partitions setting because the cluster was created with %s partitions", actual),
			"partitions", actual, "configured", s.cfg.String("partitions"))
	}
	if err := s.cfg.Infer("partitions", "the cluster", actual); err != nil {
		s.logger.Error("internal error: CONFIG GET partitions may return a wrong value on this node; use cached status instead", "err", err)
	}
}

// Advertised returns the host under which the node is to be announced, or "" if none is configured.
func Advertised(cfg *config.Config) string {
	return cmp.Or(cfg.String("advertise"), cfg.String("cluster-announce-hostname"), cfg.String("cluster-announce-ip"))
}

// contactOptions returns the options that are needed to find the cluster and authenticate to it.
func (s *Setup) contactOptions() (cluster.Options, error) {
	secure, err := s.certs.ForBus()
	if err != nil {
		return cluster.Options{}, err
	}
	joinPort := 0
	if s.cfg.Int("port") == 0 && s.cfg.Int("tls-port") != 0 { // nodes with the same settings derive their bus port from tls-port
		joinPort = s.cfg.BusPort()
	}
	return cluster.Options{
		Logger: s.logger, Name: s.cfg.String("cluster-name"), Bind: []string{busHost(s.cfg.Words("bind"))},
		Join: s.cfg.Join(), JoinPort: joinPort, Dir: Dir(s.cfg), TLS: secure, Secrets: Secrets(s.cfg), Passwords: s.passwords(),
	}, nil
}

// Options returns the options that follow from the configuration and from the ports on which the node
// listens for clients. It logs a warning if the bus is unprotected. The caller adds the state machine.
func (s *Setup) Options(port, clusterPort, replicaPort int) (cluster.Options, error) {
	o, err := s.contactOptions()
	if err != nil {
		return o, err
	}
	cfg := s.cfg
	o.NodeID, o.Zone = cluster.NodeID(cfg.String("node-id")), cfg.String("zone")
	o.Advertise = Advertised(cfg)
	o.Port, o.ClusterPort = port, cmp.Or(int(cfg.Int("cluster-announce-port")), clusterPort)
	// Behind a port mapping, clients can reach the replica port only if its public port is known too.
	if announced := int(cfg.Int("cluster-announce-replica-port")); replicaPort != 0 && (announced != 0 || o.ClusterPort == clusterPort) {
		o.ReplicaPort = cmp.Or(announced, replicaPort)
	}
	o.BootstrapExpect, o.Replicas = int(cfg.Int("bootstrap-expect")), int(cfg.Int("replicas"))
	o.StartUnsplit = cfg.String("partitions") == "auto"
	o.CacheDatabases = slices.DeleteFunc(cfg.EvictDB().Numbers(), func(db int) bool { return db == 0 }) // clients that cannot select a database use 0
	o.AutoSplit = func() bool { return cfg.Bool("auto-split") }
	if o.Colocate, err = layout.ParseRules(cfg.String("colocate")); err != nil {
		return o, err
	}
	o.Durable, o.Sync = cfg.Bool("appendonly"), cfg.String("appendfsync")
	o.FillRate, o.LogBytes = cfg.Int("fill-rate"), LogBytes(cfg)
	o.UsableMemory = func() int64 { return UsableMemory(cfg) }
	o.DeadAfter = time.Duration(cfg.Int("dead-after")) * time.Second
	o.OptionalSave = !cfg.SnapshotsRequested()
	o.KeepQuorum = cfg.Bool("drain-keep-quorum")
	o.ResetOnLoss = cfg.String("partition-loss-policy") == "reset"
	if s.test != nil {
		o.Dir, o.Protocol, o.Heartbeat = s.test.Dir, s.test.Protocol, s.test.Heartbeat
	} else {
		o.BusPort = cfg.BusPort()
		o.HTTPPort, _ = cfg.HTTPPort()
	}
	s.warnOfOpenBus(&o)
	return o, nil
}
