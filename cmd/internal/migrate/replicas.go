package migrate

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/cachedserver/cached/server/replicate"
)

// After a failover, the old primary can call itself a master for a long time while the applications
// write to the promoted replica. The old primary only shows that a replica has left. The migration
// therefore remembers every replica that it has seen, and a cutover requires all of them.

// replicaSet counts replicas by their listed address. Behind NAT, several can have the same address.
type replicaSet map[string]int

func (s replicaSet) addrs() []string { return slices.Sorted(maps.Keys(s)) }

// maxReplicaLag is the number of seconds without an acknowledgement after which a replica counts as
// gone. A primary lists a replica behind a network partition until repl-timeout has passed.
const maxReplicaLag = 5

// listReplicas returns the replicas in a primary's INFO, and those of them that have become silent.
// It leaves out links that accept no connections, such as the migration's own.
func listReplicas(info fields) (listed, silent replicaSet) {
	listed, silent = replicaSet{}, replicaSet{}
	for i := range info.int("connected_slaves") {
		replica := fields{}
		for field := range strings.SplitSeq(info[fmt.Sprint("slave", i)], ",") {
			name, text, _ := strings.Cut(field, "=")
			replica[name] = text
		}
		if replica.int("port") <= 0 {
			continue
		}
		addr := net.JoinHostPort(replica["ip"], replica["port"])
		if listed[addr]++; replica.int("lag") > maxReplicaLag {
			silent[addr]++
		}
	}
	return listed, silent
}

// rememberReplicas records the replicas in a primary's INFO, and returns all that were ever seen.
func (m *migration) rememberReplicas(primary string, info fields) replicaSet {
	if m.replicas[primary] == nil {
		m.replicas[primary] = replicaSet{}
	}
	known := m.replicas[primary]
	listed, _ := listReplicas(info)
	for _, addr := range listed.addrs() {
		known[addr] = max(known[addr], listed[addr])
	}
	return known
}

func (m *migration) ignores(addr string) bool { return slices.Contains(m.IgnoredServers, addr) }

// ignore serves the operator's request to cut over without a server.
func (m *migration) ignore(addr string) {
	m.IgnoredServers = append(m.IgnoredServers, addr)
	m.printf("A cutover will neither check %s nor block writes on it.", addr)
}

// watchPrimaries remembers the source's replicas, and keeps the links from delaying its shutdown.
func (a *attempt) watchPrimaries() error {
	if a.source.kind == cachedCluster {
		return nil
	}
	for _, sh := range a.source.shards {
		info, err := sh.node.info("server", "replication")
		if err != nil {
			return err
		}
		a.rememberReplicas(sh.node.addr, info)
		link := sh.link.Load()
		// A cached node keeps a separate stream for Redis replicas, and INFO then describes only that one.
		if info["cached_version"] != "" && info["run_id"] == a.source.id && sh.loaded() && link.State() == replicate.Connected && link.Position().ID != info["master_replid"] {
			return permanent("cannot measure the lag behind the source %s, because it also has a stream for Redis or Valkey replicas. "+
				"Detach all of its replicas and wait for repl-backlog-ttl, or stop the writers and use --scan", sh.node.addr)
		}
		// SHUTDOWN pauses writes until every replica has acknowledged everything or has disconnected.
		if link != nil && info["shutdown_in_milliseconds"] != "" {
			link.Break(func(_, _ string) bool { return true })
		}
		listed, _ := listReplicas(info)
		stuck := len(listed) == 0 && info["master_failover_state"] == "waiting-for-sync"
		if stuck && !sh.failoverStuck {
			a.printf("Warning: FAILOVER has paused writes on the source %s, which has no replica to promote. Run FAILOVER ABORT on it.", sh.node.addr)
		}
		sh.failoverStuck = stuck
	}
	return nil
}

// follows reports whether a server is a connected replica of a primary. Replication IDs are random,
// so an unrelated server never has the primary's.
func follows(server, primary fields) bool {
	return server["role"] == "slave" && server["master_link_status"] == "up" && server["master_replid"] == primary["master_replid"]
}

// branched reports whether a server continues a primary's history under a new replication ID, as a
// promoted replica and its replicas do.
func branched(server, primary fields) bool {
	return server["master_replid2"] != "" && server["master_replid2"] == primary["master_replid"]
}

// departure describes what a former replica does now. server is empty if it is unreachable.
func departure(server, primary fields) string {
	switch {
	case server["role"] == "master" && branched(server, primary):
		return "was promoted to a primary"
	case server["role"] == "slave" && server["master_replid"] != primary["master_replid"]:
		return "now follows " + net.JoinHostPort(server["master_host"], server["master_port"])
	}
	return "has disconnected"
}

// errFailover is the error for a sign that the server at addr has replaced a primary of the source.
func errFailover(addr, format string, args ...any) error {
	return fmt.Errorf("%s. After a failover, the target would miss the writes to the new primary, so migrate from the new primary instead. "+
		"If no application writes to %s, type \"%s %[2]s\" or pass --ignore-server %[2]s", fmt.Sprintf(format, args...), addr, Ignore)
}
