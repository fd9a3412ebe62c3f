package config

import (
	"strings"

	"github.com/cachedserver/cached/cluster/secret"
)

func clusterSettings() []Setting {
	return []Setting{
		{Name: "cluster-enabled", Kind: Bool(), Default: "no", Fixed: true,
			Doc: "Creates a new cluster, or rejoins the cluster recorded in the node's data directory."},
		{Name: "join", Kind: Text("a comma-separated list of \"host\", \"host:busport\", DNS SRV names or \"file:PATH\""), Fixed: true, Ours: true,
			Doc: "Addresses of nodes in the cluster that this node should join. This setting implies \"cluster-enabled yes\"."},
		{Name: "bootstrap-expect", Kind: Int(0, maxInt), Default: "0", Fixed: true, Ours: true,
			Doc: "Number of nodes that must be running before they form a new cluster together. Give every node the same \"join\" list. The value 0 turns this setting off."},
		{Name: "replicas", Kind: Int(1, 7), Default: "3", Ours: true,
			Doc: "Number of replicas of each partition, including the leader. Use CONFIG SET to change the number in a running cluster. When the number changes, the cluster adds or removes replicas in the background."},
		{Name: "partitions", Kind: Int(1, 4096), Default: "16", Fixed: true, Ours: true,
			Doc: "Number of keyspace partitions. Use 1, or a power of two from 16 to 4096. The number of partitions cannot change after the cluster is created. With one partition, multi-key commands, transactions and scripts can use any keys, as on a standalone Redis. Each partition adds network and CPU overhead on the nodes that hold it. Keep the default unless the cluster will have more than about 16 nodes. For such a large cluster, use 64 to 1024 partitions."},
		{Name: "cluster-name", Kind: Text("a name"), Default: "cached", Fixed: true, Ours: true,
			Doc: "Name that all nodes of a cluster must share."},
		{Name: "cluster-secret", Kind: clusterSecret{Text("the output of `cached secret --new`")}, Ours: true, Secret: true, Private: true, Local: true, Common: true,
			Doc: "Shared secret that nodes use to authenticate each other over TLS. If you use a secret, set the same value on all nodes. To add a secret to a running cluster, restart each node with the secret. Once every node has restarted with the secret, the cluster rejects nodes that do not have it. The secret is ignored if tls-cluster is enabled. To rotate the secret without a restart, first list both the new and the old secret on every node, in the form \"NEW OLD\". To finish the rotation, remove the old secret from every node."},
		{Name: "node-id", Kind: Text("a name"), Fixed: true, Ours: true,
			Doc: "Permanent id of this node. If empty, a random id is generated and stored in the data directory."},
		{Name: "zone", Kind: Text("a name"), Fixed: true, Ours: true,
			Doc: "Availability zone or rack of this node. Replicas of a partition are placed in different zones."},
		{Name: "advertise", Kind: Text("a host"), Fixed: true, Ours: true,
			Doc: "Host name or IP address that other nodes and clients use to reach this node. If empty, an address of this machine is used."},
		{Name: "moving-address", Kind: Bool(), Default: "no", Ours: true, Local: true,
			Doc: "Before this node stops, it sends clients a MOVING notification that tells them to reconnect. With \"yes\", the notification contains another node's advertised address. Enable this setting only if all clients can reach every node directly. With \"no\", clients reconnect to the address that they were configured with, such as a load balancer. Regardless of this setting, clients that connect over loopback receive another node's loopback address."},
		{Name: "dead-after", Kind: Seconds(1, maxInt), Default: "5m", Fixed: true, Ours: true,
			Doc: "How long the cluster waits for an unreachable node before it rebuilds that node's replicas on other nodes. With \"replicas 2\", it waits at most 10 seconds."},
		{Name: "partition-loss-policy", Kind: Enum("wait", "reset"), Default: "wait", Fixed: true, Ours: true,
			Doc: "What happens to a partition that has had no majority for dead-after. With \"wait\", its commands fail until the nodes return or are declared lost. With \"reset\", it restarts empty, so clients get misses instead of errors. A reset also deletes keys that are protected from eviction. Set the same value on all nodes."},
		{Name: "cluster-write-timeout", Kind: Seconds(1, 3600), Default: "2s", Fixed: true, Ours: true,
			Doc: "How long a request can wait while its partition has no leader or no quorum. The default timeout is long enough for a failover to complete. If too few replicas are reachable to elect a leader, requests normally fail before the timeout. If you set the timeout explicitly, these requests wait for the full timeout instead."},
		{Name: "cluster-max-write", Kind: Memory(1<<20, 512<<20), Default: "64mb", Ours: true,
			Doc: "Maximum amount of data that one command, transaction or script can write in a cluster. Larger writes " +
				"are refused. Repeated APPEND or SETRANGE calls can still build a value that is larger than this limit."},
		{Name: "strict-reads", Kind: Bool(), Default: "no", Fixed: true, Ours: true,
			Doc: "Makes each linearizable read wait until a majority of replicas has confirmed the partition's current leader. With this setting, reads stay consistent even if the nodes' clocks are unreliable."},
		{Name: "strict-order", Kind: Bool(), Default: "no", Ours: true,
			Doc: "Makes a connection's commands take effect in the order in which they were sent. This setting also makes MSET, DEL and UNLINK atomic across partitions. The trade-off is that pipelines and multi-key commands become much slower if they use several partitions."},
		{Name: "leaders-follow-traffic", Kind: Bool(), Default: "yes", Ours: true,
			Doc: "Moves a partition's leader to the node whose client port receives most of its requests, and gives one leader to partitions that transactions keep using together. With \"no\" on any node, leaders stay evenly spread."},
		{Name: "readonly-max-age", Kind: Int(1, 86400000), Default: "1000", Unit: "milliseconds", Ours: true,
			Doc: "How far a follower may lag behind its leader and still serve reads to clients that have sent READONLY."},
		{Name: "fill-rate", Kind: Memory(0, maxInt), Default: "68mb", Ours: true,
			Doc: "Speed limit for copying partitions to other nodes (a resync), in bytes per second per sending node. 0 means no limit. A joining node receives data from several nodes in parallel, at a total of up to twice the fill-rate."},
		{Name: "drain-timeout", Kind: Seconds(0, maxInt), Default: "30s", Ours: true,
			Doc: "Timeout for a graceful shutdown. During shutdown, the node sends its pending replies. The node also waits until the other nodes can keep a quorum for every partition. If the node is still running 20 seconds after the timeout expires, it exits with code 1."},
	}
}

// clusterSecret is a Kind that takes nothing but what secret.New made, so that no node
// starts with a secret that is too short, or has a letter wrong.
type clusterSecret struct{ Kind }

func (clusterSecret) parse(words []string, _ env) (*Value, error) {
	r, err := secret.ParseRing(strings.Join(words, " "))
	if err != nil {
		return nil, err //nolint:wrapcheck // shown behind the setting's name
	}
	return &Value{text: r.Text(), written: r.Text()}, nil
}
