package conventions

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

// floors is the policy: a package may import those named behind it and,
// by "+", all that the packages of an earlier line may. Everything else of the
// project is refused. A directory stands for itself and all below it, and a
// name that ends with "*" for every package with that prefix. All packages but
// protocol, eviction and client may import internal/layout. A package outside
// server/shard inherits none of its packages, and lists exactly those it imports.
//
//	floor 5   cmd
//	floor 4   server
//	floor 3   server/engine | server/script | server/acl | server/network |
//	          server/pubsub | server/tracking | server/invalidations | server/replicate | cluster,
//	          upon engine server/persist, upon that server/replicas,
//	          upon the last three server/broadcast,
//	          and upon cluster and engine server/shard, upon that server/mirror
//	floor 2   server/command, upon that server/config | client
//	between   server/rdb: the form of values in files, which DUMP (command) and
//	          snapshots (server) share; it reads and makes them in a store
//	floor 1   server/store
//	ground    internal/textfile  eviction  protocol  server/value  server/stats  server/activity
//
// server/shard/DESIGN.md explains the directions within server/shard.
const floors = `
internal/textfile:
internal/bytesize:
internal/errtext:
internal/handshake:
internal/dirlist:
internal/diskspace:
internal/loadgen: internal/errtext
internal/prefetch:
internal/bufpool:
internal/keyuse:
eviction:        internal/bytesize internal/keyuse internal/prefetch internal/textfile
protocol:        internal/bufpool
internal/respconn: protocol
internal/layout: protocol
internal/namespace:
internal/retention: protocol
internal/errcode: internal/respconn protocol
server/value:    internal/prefetch protocol
cluster/ring:
cluster/clock:
cluster/secret:
cluster/atrest:  internal/textfile
cluster/syncdir:
internal/writeback:
internal/atomicfile: cluster/syncdir
internal/spool:
server/config:   internal/bytesize server/command cluster/secret internal/retention internal/atomicfile internal/textfile
server/stats:
server/internal/keyname:
server/activity: server/internal/keyname
server/internal/admit:
server/reserve: server/internal/admit
server/advice:
server/store:    internal/namespace internal/retention internal/spool server/reserve eviction protocol server/value internal/prefetch
server/rdb:      internal/errtext server/store +server/store
server/command:  internal/bytesize internal/retention server/internal/dedup server/rdb +server/rdb
server/transfer: server/command +server/command
server/multikey: server/transfer server/command +server/command
server/internal/dedup: protocol
server/internal/keypack: internal/bufpool protocol
server/engine:   internal/bufpool server/internal/dedup server/command +server/command
server/persist:  internal/writeback internal/atomicfile internal/dirlist cluster/atrest cluster/syncdir server/config server/engine +server/engine
server/pubsub:   internal/namespace protocol server/command
server/tracking: internal/namespace protocol
server/invalidations: internal/namespace protocol server/command
server/broadcast:     internal/namespace cluster server/tracking server/invalidations server/command protocol
server/script:   internal/namespace internal/bufpool server/command +server/command
cluster/datadir: internal/atomicfile internal/diskspace internal/errtext cluster cluster/atrest cluster/syncdir
cluster/internal/wire:      cluster internal/errtext
cluster/internal/quorum:    cluster/internal/wire +cluster/internal/wire
cluster/internal/workload:  cluster/internal/quorum +cluster/internal/quorum
cluster/internal/local:     internal/writeback internal/atomicfile internal/diskspace cluster/atrest cluster/clock cluster/datadir cluster/secret cluster/internal/workload +cluster/internal/workload
cluster/internal/status:    cluster/clock cluster/datadir cluster/internal/workload +cluster/internal/workload
cluster/internal/metagroup: cluster/internal/status cluster/internal/local +cluster/internal/local
cluster/internal/peers:     internal/textfile protocol cluster/internal/metagroup +cluster/internal/metagroup
cluster/internal/watch:     internal/diskspace cluster/internal/peers +cluster/internal/peers
cluster/internal/replicas:  internal/dirlist internal/diskspace cluster/internal/watch +cluster/internal/watch
cluster/internal/join:      cluster/internal/replicas +cluster/internal/replicas
cluster/internal/control:   internal/bytesize cluster/internal/join +cluster/internal/join
cluster/internal/nodetest:  internal/test cluster/internal/control +cluster/internal/control
cluster:         internal/writeback internal/atomicfile internal/spool internal/diskspace internal/handshake internal/dirlist internal/errtext internal/bufpool protocol cluster/ring cluster/secret cluster/atrest cluster/syncdir cluster/datadir cluster/clock cluster/internal/control +cluster/internal/control
server/shard/wire:   internal/bufpool protocol
server/shard/budget: server/reserve protocol cluster server/store
server/shard/memory: server/reserve server/shard/budget cluster cluster/clock server/store
server/shard/marks: server/shard/wire cluster server/engine +server/engine
server/shard/fsm: server/shard/marks +server/shard/marks
server/shard/host: server/shard/fsm internal/bufpool server/shard/wire server/shard/budget server/engine cluster cluster/clock +server/engine
server/shard/scatter: server/shard/host +server/shard/host
server/shard/replica: server/shard/marks server/shard/memory server/shard/host +server/shard/host
server/shard/machine: server/shard/replica +server/shard/replica
server/shard/verify: server/shard/replica +server/shard/replica
server/shard/localread: server/shard/replica +server/shard/replica
server/shard/txn: server/shard/replica server/shard/scatter server/transfer +server/shard/replica
server/shard/route: server/shard/txn server/shard/localread server/slots +server/shard/txn
server/shard: server/shard/route server/shard/machine server/shard/verify +server/shard/route
server/mirror:   internal/retention internal/errcode internal/respconn server/shard/host server/shard/marks cluster cluster/clock server/engine +server/engine
server/slots:    protocol cluster
server/replicate: internal/errtext protocol
server/acl:      internal/namespace server/pubsub cluster/atrest internal/atomicfile internal/textfile server/command +server/command
server/network: server/internal/admit internal/bufpool internal/errtext internal/handshake protocol
server/replicas: server/replicate server/network server/persist server/config +server/persist
server/httpport: internal/handshake server/advice server/activity server/stats
server/ratelimit:
server/backup: internal/retention
server/internal/argv:
server/internal/membership: cluster
server/internal/pubsubrelay: server/reserve server/internal/admit cluster server/internal/membership server/pubsub protocol
server/internal/admin: internal/errcode server/internal/argv server/internal/membership cluster server/engine +server/engine
server/internal/certs: internal/textfile cluster internal/dirlist server/config
server/internal/outage: server/internal/membership cluster
server/internal/clusteradmin: internal/retention internal/errcode server/advice internal/errtext server/internal/admin server/internal/argv server/internal/membership cluster cluster/secret protocol server/activity server/command server/config server/engine server/shard/verify server/slots server/stats
server/internal/admin/admintest: server/internal/admin server/engine server/command protocol
server/internal/process:
server/internal/advisor: internal/retention cluster eviction protocol server/advice server/config server/internal/membership server/reserve server/shard/budget server/store
server/internal/diagnostics: server/internal/admin server/internal/argv server/stats server/engine server/command protocol
server/internal/hotkeys: server/internal/admin server/internal/argv server/internal/process server/stats server/engine server/command protocol
server/internal/migrate: internal/respconn protocol server/command server/engine server/store server/internal/admin server/internal/argv
server/internal/replication: server/reserve internal/errtext server/internal/admin server/internal/argv server/internal/membership cluster protocol server/command server/config server/engine server/persist server/replicas server/replicate server/script server/stats server/store server/tracking
server/internal/clustersetup: server/reserve server/internal/certs server/acl server/config cluster cluster/secret
server/internal/diskguard: internal/diskspace cluster cluster/datadir server/shard/budget server/shard/memory server/store
server/internal/giveway: cluster server/reserve server/shard/budget server/store
server/internal/goheap: server/reserve server/internal/process server/store
server/internal/encryption: server/acl server/config server/persist cluster cluster/atrest
server/internal/outlook: server/internal/clustersetup server/config server/persist cluster cluster/atrest
server/internal/keystats: server/acl internal/retention server/internal/keyname server/internal/membership cluster server/activity server/stats server/store
server/internal/listen: server/internal/certs server/config server/network server/ratelimit protocol
server/internal/sentinel: server/internal/argv server/internal/clustersetup server/internal/membership cluster protocol server/config server/network server/pubsub server/ratelimit server/slots
server/internal/wakeup: protocol
server/internal/throttle: server/internal/admit
server/internal/pause: server/internal/admit cluster/clock server/command
server/internal/shutdown: server/internal/admin server/internal/argv protocol server/command server/engine
server/internal/tracing: server/internal/admin server/internal/argv server/command server/engine server/reserve server/store protocol
server/internal/monitor: server/internal/admin server/command server/engine
server/internal/clients: server/internal/admin server/internal/argv server/internal/membership server/internal/pause cluster protocol server/acl server/command server/config server/engine server/tracking
server/internal/cpuwatch: server/internal/scripting internal/handshake cluster server/internal/process server/network
server/internal/info: server/activity internal/retention server/internal/admit internal/handshake server/reserve server/internal/admin server/internal/argv server/internal/process cluster cluster/clock protocol server/command server/engine server/mirror server/network server/persist server/replicas server/replicate server/slots server/stats server/store
server/internal/auth: internal/errtext internal/namespace server/internal/request cluster/atrest protocol server/acl server/command server/config server/engine server/internal/admin server/internal/argv server/pubsub server/ratelimit
server/internal/sharedconfig: server/acl internal/retention server/value cluster protocol server/command server/config server/engine server/internal/admin server/internal/argv server/internal/auth server/internal/membership server/script server/shard/replica server/store
server/internal/mirroring: internal/retention cluster protocol server/command server/engine server/internal/admin server/internal/admit server/internal/argv server/internal/membership server/mirror server/shard server/shard/marks server/shard/fsm server/store
server/internal/recorder: internal/atomicfile server/internal/argv server/internal/request cluster/atrest server/mirror server/reserve server/internal/info server/internal/membership server/internal/outage cluster protocol server/activity server/command server/config server/stats server/store
server/internal/scripting: internal/namespace server/internal/admit server/internal/admin server/internal/argv server/internal/membership cluster protocol server/command server/config server/engine server/persist server/rdb server/script server/store
server/internal/persistence: server/internal/admin server/internal/argv protocol server/command server/engine server/persist
server/internal/backupsource: internal/retention server/reserve server/internal/admin server/internal/membership cluster protocol server/acl server/backup server/command server/config server/engine server/persist server/script server/shard server/store
server/internal/changefeed: internal/errcode server/reserve server/internal/admin server/internal/membership cluster protocol server/command server/config server/engine server/persist server/replicas server/replicate server/shard server/shard/fsm server/store
server/internal/dataimport: server/reserve server/internal/clustersetup server/internal/outlook server/config server/engine server/persist
server/internal/debugcmd: server/internal/admin server/internal/argv server/internal/persistence protocol server/command server/engine server/persist server/rdb server/replicas server/script server/store
server/internal/request: internal/namespace server/internal/argv internal/spool protocol server/command server/reserve server/stats server/store
server/internal/claim: protocol server/command server/config server/engine server/internal/admit server/internal/goheap server/internal/request server/internal/scripting server/network server/reserve server/store
server/internal/batch: internal/namespace cluster cluster/clock protocol server/acl server/broadcast server/command server/engine server/internal/admin server/internal/auth server/internal/claim server/internal/clients server/internal/keypack server/internal/monitor server/internal/recorder server/internal/request server/internal/scripting server/multikey server/network server/script server/shard/host server/shard/route server/stats server/store server/tracking
server/internal/push: internal/namespace server/acl cluster cluster/clock protocol server/broadcast server/command server/engine server/internal/admin server/internal/batch server/internal/membership server/internal/pubsubrelay server/internal/request server/invalidations server/network server/pubsub server/replicas server/slots server/tracking
server/internal/session: internal/namespace internal/retention cluster cluster/atrest cluster/clock internal/keyuse protocol server/acl server/activity server/broadcast server/command server/config server/engine server/internal/admin server/internal/admit server/internal/argv server/internal/auth server/internal/backupsource server/internal/batch server/internal/certs server/internal/changefeed server/internal/claim server/internal/clients server/internal/clusteradmin server/internal/clustersetup server/internal/debugcmd server/internal/diagnostics server/internal/giveway server/internal/goheap server/internal/hotkeys server/internal/info server/internal/keypack server/internal/membership server/internal/migrate server/internal/mirroring server/internal/monitor server/internal/outage server/internal/pause server/internal/persistence server/internal/process server/internal/pubsubrelay server/internal/push server/internal/recorder server/internal/replication server/internal/request server/internal/scripting server/internal/sentinel server/internal/sharedconfig server/internal/shutdown server/internal/throttle server/internal/tracing server/internal/wakeup server/invalidations server/multikey server/network server/persist server/pubsub server/replicas server/reserve server/script server/shard server/shard/host server/shard/route server/slots server/stats server/store server/tracking
server/internal/servertest: protocol server/reserve
server:          internal/retention server/internal/keypack internal/spool internal/keyuse internal/handshake server/internal/* server/advice server/multikey server/transfer server/mirror server/backup server/replicate server/replicas server/shard server/shard/budget server/shard/replica server/slots cluster cluster/clock cluster/secret server/script server/acl server/persist cluster/atrest server/engine server/pubsub server/tracking server/invalidations server/broadcast server/network server/httpport server/ratelimit server/config server/stats server/activity +server/engine
client:
client/cachetest: client server server/config cluster
client/clientotel: client
client/clientprom: client
cmd/internal/logqueue:
cmd/internal/node: cmd/internal/overview internal/errtext cmd/internal/logqueue server server/config +server
cmd/apptier/internal: internal/textfile deploy internal/atomicfile internal/errtext client client/clientprom cluster/ring cluster/secret
cmd/apptier: internal/textfile cmd/internal/logqueue cmd/apptier/internal client client/clientprom cmd/internal/node
cmd/internal/load: internal/namespace internal/retention internal/errcode internal/respconn protocol server/rdb server/value
cmd/internal/overview: cmd/internal/load cluster server/activity server/stats
cmd/internal/progress:
cmd/internal/profile: internal/textfile
cmd/internal/provision: server/acl server/config cluster/secret cmd/internal/profile internal/textfile
cmd/internal/backup: server/acl internal/retention cluster internal/errcode internal/errtext internal/respconn cmd/internal/load cmd/internal/progress protocol server/backup server/rdb
cmd/internal/migrate: internal/bytesize internal/retention internal/errcode cluster internal/errtext internal/respconn cmd/internal/load protocol server/command server/rdb server/replicate server/store server/value
cmd/internal/bench: internal/errtext internal/loadgen protocol
cmd/internal/cli: cmd/internal/overview internal/namespace internal/textfile internal/errcode internal/diskspace internal/errtext internal/respconn cmd/internal/bench cmd/internal/progress cmd/internal/profile cmd/internal/provision cmd/internal/node cmd/internal/load cmd/internal/backup cmd/internal/migrate server server/shard/verify cluster cluster/secret eviction +server
cmd:             cmd/internal/cli
deploy:
internal/test:   *
tests:           *
`

// thirdParty says which packages alone may see a third party's types.
var thirdParty = map[string][]string{
	"github.com/hashicorp/raft":       {"cluster"},
	"github.com/hashicorp/memberlist": {"cluster"},
	"github.com/tidwall/redcon":       {"protocol", "server/network"},
	"github.com/prometheus":           {"server/httpport", "client/clientprom", "cmd/apptier/internal/metrics"},
	"go.opentelemetry.io":             {"client/clientotel"},
	"github.com/redis/rueidis":        {"client"},
	"modernc.org/sqlite":              {"cmd/apptier/internal/database"},
	"github.com/jackc/pgx":            {"cmd/apptier/internal/database"},
	"github.com/miekg/dns":            {"cmd/apptier/internal/geodns"},
	"github.com/yuin/gopher-lua":      {"server/script"},
	"github.com/HdrHistogram":         {"cmd/internal/bench"},
}

type policy struct {
	order   []string            // packages, as written
	allowed map[string][]string // package -> what it may import
}

func parsePolicy(t *testing.T) policy {
	t.Helper()
	p := policy{allowed: map[string][]string{}}
	for _, line := range strings.Split(strings.TrimSpace(floors), "\n") {
		name, rest, ok := strings.Cut(line, ":")
		if !ok {
			t.Fatalf("policy line %q has no colon", line)
		}
		var may []string
		for _, word := range strings.Fields(rest) {
			if from, plus := strings.CutPrefix(word, "+"); plus {
				inherited, known := p.allowed[from]
				if !known {
					t.Fatalf("policy line %q: %q is not an earlier line", line, from)
				}
				for _, to := range inherited {
					if !entersShard(name, to) {
						may = append(may, to)
					}
				}
				continue
			}
			may = append(may, word)
		}
		p.order = append(p.order, name)
		p.allowed[name] = may
	}
	return p
}

// entersShard reports whether an import leads into server/shard from outside.
func entersShard(from, to string) bool {
	return !under(from, "server/shard") && under(to, "server/shard")
}

// home returns the policy's package that dir belongs to: the longest that fits.
func (p policy) home(dir string) string {
	best := ""
	for _, name := range p.order {
		if under(dir, name) && len(name) > len(best) {
			best = name
		}
	}
	return best
}

func (p policy) permits(from, to string) bool {
	if from == to || to == "internal/bufpool" && from != "eviction" && from != "client" || to == "internal/layout" && from != "protocol" && from != "eviction" && from != "client" {
		return true
	}
	for _, may := range p.allowed[from] {
		if prefix, all := strings.CutSuffix(may, "*"); may == to || all && strings.HasPrefix(to, prefix) {
			return true
		}
	}
	return false
}

func imports(f file) []string {
	var paths []string
	for _, spec := range f.ast.Imports {
		p, _ := strconv.Unquote(spec.Path.Value)
		paths = append(paths, p)
	}
	return paths
}

func TestImportsGoDownTheFloors(t *testing.T) {
	p := parsePolicy(t)
	for _, f := range sources(t, notTest) {
		from := p.home(f.dir)
		if from == "" {
			t.Errorf("%s: directory %q is on no floor: add it to the policy, or move the file", f.name, f.dir)
			continue
		}
		for _, path := range imports(f) {
			dir, ours := strings.CutPrefix(path, module+"/")
			if ours && !p.permits(from, p.home(dir)) {
				t.Errorf("%s: %s may not import %s", f.name, from, dir)
			}
		}
	}
}

func TestThirdPartyTypesStopAtTheirPackage(t *testing.T) {
	for _, f := range sources(t, notTest) {
		for _, path := range imports(f) {
			for module, homes := range thirdParty {
				if under(path, module) && !under(f.dir, append(homes, "tests", "internal/test")...) {
					t.Errorf("%s: imports %s, which only %v may", f.name, path, homes)
				}
			}
		}
	}
}

func TestPolicyRefusesAnImportThatClimbs(t *testing.T) {
	p := parsePolicy(t)
	for _, pair := range [][2]string{
		{"server/shard/fsm", "server/shard/replica"}, {"server/shard/fsm", "server/shard/host"}, {"server/shard/marks", "server/shard/host"},
		{"eviction", "server/store"}, {"server/store", "server/command"},
		{"server/command", "server"}, {"cluster", "server/engine"}, {"protocol", "eviction"}, {"client", "internal/layout"},
	} {
		if p.permits(pair[0], pair[1]) {
			t.Errorf("the policy lets %s import %s", pair[0], pair[1])
		}
	}
}

func TestPolicyRefusesUpwardImportsWithinShard(t *testing.T) {
	p := parsePolicy(t)
	// These are the rows of the table in server/shard/DESIGN.md.
	above := []string{"server/shard"}
	for _, name := range strings.Fields("route txn localread machine verify replica scatter memory host fsm marks budget wire") {
		from := "server/shard/" + name
		for _, to := range above {
			if p.permits(p.home(from), p.home(to)) {
				t.Errorf("the policy lets %s import %s", from, to)
			}
		}
		above = append(above, from)
	}
	for _, f := range sources(t, notTest) {
		if under(f.dir, "server/shard") && !slices.Contains(above, f.dir) {
			t.Errorf("%s: add %s to the policy and to this test", f.name, f.dir)
		}
	}
}

func TestPolicyRefusesUpwardImportsWithinCluster(t *testing.T) {
	p := parsePolicy(t)
	// These are the rows of the table in cluster/DESIGN.md, from the last to the first.
	later := []string{"cluster/internal/nodetest"}
	for _, name := range strings.Fields("control join replicas watch peers metagroup status local workload quorum wire") {
		from := "cluster/internal/" + name
		for _, to := range later {
			if p.permits(p.home(from), p.home(to)) {
				t.Errorf("the policy lets %s import %s", from, to)
			}
		}
		later = append(later, from)
	}
	// The policy's line for cluster also stands for bus, meta and the other packages that the components build on.
	for _, f := range sources(t, func(f file) bool { return !f.test && under(f.dir, "cluster") && f.dir != "cluster" }) {
		component := under(f.dir, "cluster/internal")
		if component && !slices.Contains(later, f.dir) {
			t.Errorf("%s: add %s to the policy and to this test", f.name, f.dir)
		}
		if !component && slices.ContainsFunc(imports(f), func(path string) bool { return under(path, module+"/cluster/internal") }) {
			t.Errorf("%s: only package cluster may import its components", f.name)
		}
	}
}

// sessionRows are the rows of the first table in server/DESIGN.md.
var sessionRows = []string{"server/internal/request", "server/internal/claim", "server/internal/batch", "server/internal/push", "server/internal/session"}

func TestPolicyRefusesUpwardImportsAmongSessionPackages(t *testing.T) {
	p := parsePolicy(t)
	rows := append(slices.Clone(sessionRows), "server")
	for i, from := range sessionRows {
		if p.home(from) != from {
			t.Errorf("%s needs its own line in the policy", from)
		}
		for _, to := range rows[i+1:] {
			if p.permits(from, to) {
				t.Errorf("the policy lets %s import %s", from, to)
			}
		}
	}
	for _, from := range p.order {
		if under(from, "server/internal") && !slices.Contains(sessionRows, from) && (p.permits(from, "server") || p.permits(from, "server/internal/session")) {
			t.Errorf("the policy lets the component %s import the node or its sessions", from)
		}
	}
}

func TestPolicyGrantsOnlyImportedShardPackages(t *testing.T) {
	p := parsePolicy(t)
	imported := map[string][]string{}
	for _, f := range sources(t, notTest) {
		from := p.home(f.dir)
		imported[from] = append(imported[from], imports(f)...)
	}
	for _, from := range p.order {
		for _, to := range p.allowed[from] {
			if entersShard(from, to) && !slices.Contains(imported[from], module+"/"+to) {
				t.Errorf("%s does not import %s: remove it from the policy", from, to)
			}
		}
	}
}
