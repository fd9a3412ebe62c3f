package provision

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

const (
	defaultPort = 6379
	busOffset   = 10000
	maxPort     = 65535 - busOffset
)

// Ports are the ports of every node.
type Ports struct{ Client, Cluster, Replica, HTTP, Bus int }

// portsFrom uses the server's default offsets. The configuration names each port, because a node
// would start without a default port that is taken.
func portsFrom(client int) Ports {
	return Ports{client, client + 1000, client + 2000, client + 2742, client + busOffset}
}

// DefaultSentinel returns the Sentinel port that goes with p, which is 26379 for the default ports.
func (p Ports) DefaultSentinel() int {
	if port := p.Client + 20000; port <= 65535 {
		return port
	}
	return p.Client + 3000
}

const configFormat = `# Start the node in this directory, because paths are relative: cached cached.conf
# Keep this file private. It contains the cluster secret.

# The addresses to listen on, and the address that clients and other nodes use.
bind %s
advertise %s
%s
# With "port 0", every port requires TLS. Clients log in with a password, and need no certificate.
port %d
tls-port %d
cluster-port %d
cluster-replica-port %d
http-port %d
http-tls yes
http-auth yes
tls-cert-file node.crt
tls-key-file node.key
tls-ca-cert-file ca.crt
tls-auth-clients no
%s
# The secret authenticates and encrypts the traffic between nodes.
bus-port %d
cluster-secret %q
join %s
%s
# Look like one Redis server on tls-port.
port-mode standalone
%s
%sdir .

# A client that sends a password without a user name logs in as this user.
auth-fallback-user app

# The passwords are SHA-256 hashes.
user default off
%s
`

func (r *run) nodeConfig(host string, peers []string, a access) string {
	p := r.result.Ports
	var join []string
	for _, peer := range peers {
		join = append(join, net.JoinHostPort(peer, strconv.Itoa(p.Bus)))
	}
	bootstrap := "" // hosts that are added later must never form a second cluster
	if slices.Contains(r.manifest.BootstrapHosts, host) {
		bootstrap = fmt.Sprintf("bootstrap-expect %d\n", len(r.manifest.BootstrapHosts))
	}
	name := "" // an older release gave its bootstrap hosts random IDs, which they must keep
	if r.manifest.NamedNodes || bootstrap == "" {
		name = "\n# The name of the node cannot change after its first start.\nnode-id " + host + "\n"
	}
	colocate := ""
	if rules := r.manifest.Colocate; len(rules) > 0 {
		colocate = fmt.Sprintf("\n# Keys with these prefixes stay in one partition when the cluster grows.\ncolocate %q\n", strings.Join(rules, " "))
	}
	return fmt.Sprintf(configFormat, bindOf(host), host, name, r.manifest.PlainPort, p.Client, p.Cluster, p.Replica, p.HTTP, r.sentinelConfig(a), p.Bus,
		a.secret, strings.Join(join, ","), bootstrap, colocate, evictionConfig(r.manifest), strings.Join(a.userLines, "\n"))
}

func (r *run) sentinelConfig(a access) string {
	if r.manifest.SentinelPort == 0 {
		return ""
	}
	return fmt.Sprintf("\n# Sentinel clients ask this port for a live node.\nsentinel-port %d\n%s", r.manifest.SentinelPort, settingLine("sentinel-password", a.sentinelPassword))
}

// evictionConfig spells out the defaults that evict and evict-db imply, so that operators can see and edit them.
func evictionConfig(m manifest) string {
	choice := settingLine("maxmemory", m.maxMemory())
	if m.Evict != "" {
		choice += settingLine("evict", string(m.Evict))
	}
	if m.EvictDB != "" {
		choice += settingLine("evict-db", string(m.EvictDB))
	}

	e := m.Evict.With(m.EvictDB)
	if e.Defaults() == nil {
		return "# Keys are evicted at maxmemory. Set \"appendonly yes\" to write every change to disk.\n" + choice + "appendonly no\n"
	}

	text := "# Only the databases in \"evict-db\" and the prefixes in \"evict\" can be evicted. After the first start, change\n" +
		"# that choice with \"cached eviction\". All keys are stored on disk, except in the databases of \"evict-db\"\n" +
		"# other than 0. Two hosts hold those in memory. The third may be small, but then cannot rebuild a lost replica.\n" + choice
	for _, p := range e.Defaults() {
		if p.Name != "port-mode" { // configFormat sets it
			text += settingLine(p.Name, p.Value)
		}
	}
	return text
}
