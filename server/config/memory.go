package config

import "github.com/cachedserver/cached/internal/retention"

// policies names every eviction policy; the default stands in the setting.
var policies = []string{
	retention.ValuesOnly, retention.ValuesFirst,
	"allkeys-adaptive", "allkeys-lru", "allkeys-lrm", "allkeys-lfu", "allkeys-fifo", "allkeys-random",
	"allkeys-wtinylfu", "allkeys-gdsf",
	"volatile-adaptive", "volatile-lru", "volatile-lrm", "volatile-lfu", "volatile-fifo", "volatile-random",
	"volatile-wtinylfu", "volatile-gdsf", "volatile-ttl", "noeviction",
}

const (
	exactPolicies = "the eviction policies rank keys exactly, so they do not need to sample"
	freed         = "large values are always freed incrementally in the background"
	compaction    = "memory is always defragmented automatically, in small steps"
)

func memorySettings() []Setting {
	return []Setting{
		{Name: "maxmemory", Kind: MachineShare(), Default: "50%", Common: true, Local: true,
			Doc: "Memory limit for the entire process, in bytes or as a percentage of the machine's or container's memory. 0 means no limit. (Redis's default is 0.)"},
		{Name: "maxmemory-policy", Kind: Enum(policies...), Default: retention.ValuesOnly, Common: true,
			Doc: "Eviction policy used when maxmemory is reached. The default never evicts an integer, list, hash, set, sorted set or stream that has no TTL. \"volatile-first\" can evict any key, but evicts a tag set or counter only together with the values that it could describe. The other \"volatile-*\" policies evict only keys with a TTL, and \"allkeys-*\" any key. (Redis's default is \"noeviction\", which also applies to a redis.conf.)"},
		{Name: "evict", Kind: evictKind{Text("all, none, or key prefixes separated by commas")}, Fixed: true, Ours: true,
			Doc: "Keys that may be evicted. Prefixes or \"none\" change defaults to suit jobs, locks and sessions: \"maxmemory-policy noeviction\", \"appendonly yes\", and \"port-mode standalone\". Prefixes require a cluster. Each gets a rule with the policy \"allkeys-adaptive\" and no quota, unless it has or had a rule. To change the rules later, use \"cached eviction\". \"all\" selects \"maxmemory-policy volatile-first\"."},
		{Name: "evict-db", Kind: evictDBKind{Text("database numbers separated by commas")}, Fixed: true, Ours: true,
			Doc: "Databases whose keys may be evicted. In a new cluster, each of them except database 0 becomes a cache database, which has two replicas and is in no file or backup. All other keys are protected, unless evict lists their prefix. The setting requires a cluster, changes the same defaults as evict, and creates rules in the same way."},
		{Name: "hit-ratio-prediction", Kind: Bool(), Default: "yes", Ours: true,
			Doc: "Simulates other memory limits and eviction policies on a sample of the keys, for \"cached advise\". The simulations use about 3 % of maxmemory, and at most 8 MiB."},
		{Name: "removal-records", Kind: Bool(), Default: "yes", Ours: true,
			Doc: "Records why and when keys were removed, for \"cached explain\" and \"cached prefixes\". The records hold prefixes and hashes of key names, and use at most 0.5 % of maxmemory."},
		{Name: "value-compression", Kind: Bool(), Default: "no", Ours: true,
			Doc: "Compresses string values so that more keys fit in memory. Compression runs in the background, using dictionaries that the node builds from its own data. If you turn this setting off, values that are already compressed stay compressed."},
		{Name: "value-compression-forced", Kind: Bool(), Default: "no", Hidden: true, Ours: true,
			Doc: "For tests only. If value-compression is on, each string is compressed as soon as it is written, even if compression makes it larger."},
		{Name: "lfu-decay-time", Kind: Int(0, maxInt), Default: "1", Unit: "minutes", NoEffect: "LFU counters decay as keys are accessed, not as time passes"},
		{Name: "lfu-log-factor", Kind: Int(0, maxInt), Default: "10", NoEffect: "an LFU counter grows by one per access until it reaches its maximum"},
		{Name: "maxmemory-samples", Kind: Int(1, maxInt), Default: "5", NoEffect: exactPolicies},
		{Name: "maxmemory-eviction-tenacity", Kind: Int(0, 100), Default: "10", NoEffect: "the node evicts keys as needed to make room for each write"},
		{Name: "active-expire-effort", Kind: Int(1, 10), Default: "1", NoEffect: "keys are indexed by expiry time, so the server does not search for expired keys"},
		{Name: "lazyfree-lazy-eviction", Kind: Bool(), Default: "no", Harmless: always, NoEffect: freed},
		{Name: "lazyfree-lazy-expire", Kind: Bool(), Default: "no", Harmless: always, NoEffect: freed},
		{Name: "lazyfree-lazy-server-del", Kind: Bool(), Default: "no", Harmless: always, NoEffect: freed},
		{Name: "lazyfree-lazy-user-del", Kind: Bool(), Default: "no",
			Doc: "Makes DEL behave as UNLINK."},
		{Name: "lazyfree-lazy-user-flush", Kind: Bool(), Default: "no",
			Doc: "Makes ASYNC the default mode of FLUSHDB and FLUSHALL."},
		{Name: "activedefrag", Kind: Bool(), Default: "no", NoEffect: compaction},
		{Name: "active-defrag-cycle-min", Kind: Int(1, 99), Default: "1", Unit: "percent", NoEffect: compaction},
		{Name: "active-defrag-cycle-max", Kind: Int(1, 99), Default: "25", Unit: "percent", NoEffect: compaction},
		{Name: "active-defrag-threshold-lower", Kind: Int(0, 1000), Default: "10", Unit: "percent", NoEffect: compaction},
		{Name: "active-defrag-threshold-upper", Kind: Int(0, 1000), Default: "100", Unit: "percent", NoEffect: compaction},
		{Name: "active-defrag-ignore-bytes", Kind: Memory(1, maxInt64), Default: "100mb", NoEffect: compaction},
		{Name: "active-defrag-max-scan-fields", Kind: Int(1, maxInt64), Default: "1000", NoEffect: compaction},
		{Name: "activerehashing", Kind: Bool(), Default: "yes", NoEffect: "the main hash table always grows in small steps"},
		{Name: "jemalloc-bg-thread", Kind: Bool(), Default: "yes", NoEffect: "jemalloc is not used"},
		{Name: "disable-thp", Kind: Bool(), Default: "yes", Fixed: true, NoEffect: "the server chooses the page size for the memory that holds keys and values"},
	}
}
