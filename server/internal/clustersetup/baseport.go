package clustersetup

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/config"
)

// KeepBasePort lets a member that has changed to "port 0" keep its directory and its derived ports. A member
// that has always run with "port 0" derives them from tls-port. KeepBasePort changes no file.
func KeepBasePort(cfg *config.Config) {
	tlsPort := int(cfg.Int("tls-port"))
	if cfg.Int("port") != 0 || tlsPort == 0 || cfg.Given("cluster-enabled") && !Enabled(cfg) {
		return
	}
	if _, found := cluster.MemberIn(dirOfPort(cfg, tlsPort)); !found {
		cfg.KeepBasePort(formerPort(otherMembers(cfg, tlsPort), tlsPort, cfg.String("node-id"), cfg.String("cluster-name")))
	}
}

// formerPort returns the base port of the member that a node with only a TLS port resumes, or 0 if that is unclear.
// Several nodes can share dir, so a member that has not recorded its TLS port must be the only one, or be named by id.
func formerPort(members []otherMember, tlsPort int, id, clusterName string) (port int) {
	for _, m := range members {
		if m.Name != clusterName || id != "" && m.Node != id {
			continue
		}
		if m.TLSPort == tlsPort || m.TLSPort == 0 && !m.Running && (id != "" || len(members) == 1) {
			if port != 0 {
				return 0
			}
			port = m.port
		}
	}
	return port
}
