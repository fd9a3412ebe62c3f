package config

import (
	"strings"

	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/internal/layout"
)

func clusterSettings() []Setting {
	return []Setting{
		{Name: "cluster-enabled", Kind: Bool(), Default: "no", Fixed: true,
			Doc: "Creates a new cluster, or rejoins the cluster recorded in the node's data directory."},
		{Name: "join", Kind: Text("a comma-separated list of \"host\", \"host:busport\", DNS SRV names or \"file:PATH\""), Fixed: true, Ours: true,
			Doc: "Addresses of nodes in the cluster that this node should join. A host without a port means port 16379; a node that accepts only TLS also tries its own bus port there. A file lists addresses separated by commas or white space, and # starts a comment. This setting implies \"cluster-enabled yes\"."},
		{Name: "bootstrap-expect", Kind: Int(0, maxInt), Default: "0", Fixed: true, Ours: true,
			Doc: "Number of nodes to wait for before creating a new cluster. Give every node the same \"join\" list. The value 0 turns this setting off."},
		{Name: "replicas", Kind: Int(1, 7), Default: "3", Ours: true,
			Doc: "Number of nodes that store each partition (a shard of the keyspace). For example, 3 means one leader and two followers. After a change, the cluster adds or removes replicas in the background."},
		{Name: "partitions", Kind: partitionsKind{}, Default: "auto", Fixed: true, Ours: true,
			Doc: "Number of partitions (shards) that the keyspace is divided into. With \"auto\", a new cluster starts with one partition, and splits into 16 when further nodes add capacity (see auto-split). Otherwise use 1, or a power of two from 16 to 4096. The setting applies only when a cluster is created, so an existing cluster keeps its layout. Each partition adds overhead, so use 64 to 1024 only for more than about 16 nodes."},
		{Name: "auto-split", Kind: Bool(), Default: "yes", Ours: true,
			Doc: "Lets a cluster with \"partitions auto\" split by itself when it has more nodes than replicas. Beside a cache database, durable data splits only when it outgrows a node. A cluster that is in use does so only if it gains at least 20 % capacity and its transactions keep their speed. With \"no\" on any node, only cached split splits the cluster."},
		{Name: "colocate", Kind: Words("key prefixes, * for all keys, and !PREFIX for exceptions", 0, checkColocation), Fixed: true, Ours: true,
			Doc: "Key prefixes that a new cluster keeps in one partition, so that their transactions, scripts and queues stay fast on any number of nodes. \"* !cache:\" colocates everything except the keys that begin with \"cache:\". The setting applies only when the cluster is created. To add or withdraw a prefix later, run cached colocate."},
		{Name: "cluster-name", Kind: Text("a name"), Default: "cached", Fixed: true, Ours: true,
			Doc: "Name that all nodes of a cluster must share."},
		{Name: "cluster-secret", Kind: clusterSecret{Text("the output of `cached secret --new`")}, Ours: true, Secret: true, Private: true, Local: true, Common: true,
			Doc: "Shared secret that nodes use to authenticate each other over TLS. If you use a secret, set the same value on all nodes. The secret is ignored if tls-cluster is enabled. During a rotation, the value holds two secrets, in the form \"NEW OLD\"."},
		{Name: "node-id", Kind: Text("a name"), Fixed: true, Ours: true,
			Doc: "Permanent id of this node. If empty, a random id is generated and stored in the data directory."},
		{Name: "zone", Kind: Text("a name"), Fixed: true, Ours: true,
			Doc: "Availability zone or rack of this node. Replicas of a partition are placed in different zones."},
		{Name: "advertise", Kind: Text("a host"), Fixed: true, Ours: true,
			Doc: "Host name or IP address that other nodes and clients use to reach this node. If empty, an address of this machine is used."},
		{Name: "moving-address", Kind: Bool(), Default: "no", Ours: true, Local: true,
			Doc: "Before this node stops, it sends clients a MOVING notification that tells them to reconnect. With \"yes\", the notification gives clients the address of another node to connect to. Enable this setting only if all clients can reach every node directly. With \"no\", clients reconnect to the address that they were configured with, such as a load balancer. If the nodes and clients all use loopback addresses, clients are sent to another node even with \"no\"."},
		{Name: "dead-after", Kind: Seconds(1, maxInt), Default: "5m", Fixed: true, Ours: true,
			Doc: "How long the cluster waits for an unreachable node before it rebuilds that node's replicas on other nodes. With \"replicas 2\", the cluster waits at most 10 seconds, even if dead-after is longer."},
		{Name: "rebuild-evicts", Kind: Bool(), Default: "yes", Ours: true,
			Doc: "Evicts keys to make room for the replicas of a failed node. Protected keys are never evicted. With \"no\", a replica waits until all keys fit, and the cluster tolerates fewer failures meanwhile."},
		{Name: "partition-loss-policy", Kind: Enum("wait", "reset"), Default: "wait", Fixed: true, Ours: true,
			Doc: "What happens to a partition when half or more of its replicas are unreachable. With \"wait\", commands for the partition fail until the nodes return or you declare them permanently lost. With \"reset\", the partition restarts empty after the dead-after timeout. A reset deletes all keys in the partition, even keys that the eviction policy would never evict. Set the same value on all nodes."},
		{Name: "cluster-write-timeout", Kind: Seconds(1, 3600), Default: "10s", Fixed: true, Ours: true,
			Doc: "How long a request can wait while its partition has no leader or no quorum. Once a partition has had no reachable majority for twice this time, its requests fail immediately."},
		{Name: "cluster-max-write", Kind: Memory(1<<20, 512<<20), Default: "64mb", Ours: true,
			Doc: "Maximum amount of data that one command, transaction or script can write in a cluster. Larger writes " +
				"are refused. Repeated APPEND or SETRANGE calls can still build a value that is larger than this limit. " +
				"It also limits the data that cached colocate moves at once."},
		{Name: "strict-reads", Kind: Bool(), Default: "no", Fixed: true, Ours: true,
			Doc: "Makes a partition's leader confirm that it is still the leader before it serves a read. The confirmation takes a round trip to a majority of the replicas. It applies to reads at the default consistency level, LINEARIZABLE. With this setting, those reads stay consistent even if the nodes' clocks are unreliable."},
		{Name: "read-leases", Kind: Bool(), Default: "yes", Ours: true,
			Doc: "Lets followers serve linearizable reads, so that these reads are not forwarded to the leader. Writes wait for a follower with a lease, for up to 200 ms if it fails. \"strict-reads yes\" also turns read leases off."},
		{Name: "strict-order", Kind: Bool(), Default: "yes", Ours: true,
			Doc: "Gives all subscribers the same order of published messages, as one Redis server does. With \"no\", PUBLISH does not wait for the other nodes, and messages from different nodes can overtake each other. It does not apply to the cluster port."},
		{Name: "strict-keys", Kind: Words("key prefixes, * for all keys, and !PREFIX for exceptions", 0, checkColocation), Default: "*", Ours: true,
			Doc: "Keys whose commands take effect in order and atomically across partitions, as on one Redis server. Pipelines and multi-key writes on other keys are faster in a cluster with several partitions. \"* !cache:\" selects all keys except those that begin with \"cache:\", and \"\" selects none. It does not apply to the cluster port."},
		{Name: "leaders-follow-traffic", Kind: Bool(), Default: "yes", Ours: true,
			Doc: "Lets the cluster move partition leaders so that fewer requests are forwarded between nodes. If clients send most requests for a partition to one node's client port, that node becomes the partition's leader. If transactions, scripts or blocking pops often span partitions, one node leads all of them. Setting \"no\" on even one node keeps leaders evenly spread across the whole cluster."},
		{Name: "readonly-max-age", Kind: Int(1, 86400000), Default: "1000", Unit: "milliseconds", Ours: true,
			Doc: "Maximum replication lag for reads by clients that have sent READONLY. A follower does not serve these reads if it is further behind its leader."},
		{Name: "fill-rate", Kind: Memory(0, maxInt), Default: "68mb", Ours: true,
			Doc: "Maximum number of bytes per second that a node sends when it copies partitions to other nodes (a resync). 0 means no limit. Several nodes can send to a joining node at the same time. The joining node receives at most twice this rate in total."},
		{Name: "drain-timeout", Kind: Seconds(0, maxInt), Default: "30s", Ours: true,
			Doc: "Timeout for a graceful shutdown. During shutdown, the node sends its pending replies. A cluster node also waits until it can exit without causing any partition to lose its quorum. The timeout starts again whenever a resync makes progress. With 0, the node does not wait. If the node is still running 20 seconds after the timeout expires, it exits with code 1."},
		{Name: "drain-keep-quorum", Kind: Bool(), Default: "no", Fixed: true, Ours: true,
			Doc: "Keeps a stopping node running for as long as a quorum or the only replica of a cache partition depends on it, even if no resync makes progress. Use it with a supervisor that restarts nodes while others are down, as Kubernetes does. The node still exits when all other nodes are down or stopping, after a second signal, or with \"drain-timeout 0\"."},
	}
}

// clusterSecret is a Kind that takes nothing but what secret.New made, so that no node
// starts with a secret that is too short, or has a letter wrong.
type clusterSecret struct{ Kind }

func (clusterSecret) parse(words []string, _ env) (*Value, error) {
	r, err := secret.ParseRing(strings.Join(words, " "))
	if err != nil {
		return nil, selfExplanatory{err}
	}
	return &Value{text: r.Text(), written: r.Text()}, nil
}

func checkColocation(words []string) error {
	if _, err := layout.ParseRules(words...); err != nil {
		return selfExplanatory{err}
	}
	return nil
}

// partitionsKind is a partition count. The numeric value of "auto" is the count after the split.
type partitionsKind struct{}

func (partitionsKind) Name() string    { return "integer or auto" }
func (partitionsKind) Allowed() string { return "1 to 4096, or auto" }
func (partitionsKind) parse(words []string, e env) (*Value, error) {
	if len(words) == 1 && strings.EqualFold(words[0], "auto") {
		return &Value{text: "auto", written: "auto", num: layout.SplitCount}, nil
	}
	return Int(1, 4096).parse(words, e)
}
