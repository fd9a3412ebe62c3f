package status

import (
	"time"

	"github.com/cachedserver/cached/cluster/expiry"
)

// CheckCertificates reports the expiry of the certificates of all nodes that replied.
func (s *Status) CheckCertificates(now time.Time) []expiry.Finding {
	nodes := map[string]expiry.Set{}
	for i := range s.Nodes {
		nodes[s.Nodes[i].ID] = s.Nodes[i].Certificates
	}
	return expiry.Check(nodes, now)
}

// judgeCertificates leaves the state unchanged until a certificate has expired, because rolling
// restarts wait for "ok", and some clusters always use short-lived certificates.
func (g *View) judgeCertificates() {
	for _, f := range g.out.CheckCertificates(g.in.Now) {
		if f.Failing {
			g.problem(false, f.Remedy, "%s", f.What)
		} else if f.Due {
			g.note("%s: %s", f.What, f.Remedy)
		}
	}
}
