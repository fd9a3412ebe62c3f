package cli

import (
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/expiry"
)

// clusterCertificates checks all nodes, and names those whose certificates are unknown.
func (d *diagnosis) clusterCertificates(s *cluster.Status) {
	findings := s.CheckCertificates(time.Now())
	d.certificates(findings)
	var unknown []string
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.Certificates == (expiry.Set{}) && (n.TLSPort != 0 || len(findings) > 0) {
			unknown = append(unknown, n.ID)
		}
	}
	if len(unknown) > 0 {
		d.ok("certificates", "skipped: %s (unreachable, or without TLS)", strings.Join(unknown, ", "))
	}
}

func (d *diagnosis) certificates(findings []expiry.Finding) {
	const about = "certificates"
	for _, f := range findings {
		switch {
		case f.Failing:
			// A cluster's status has already reported it, but only as a warning.
			d.Findings = slices.DeleteFunc(d.Findings, func(have finding) bool { return have.What == f.What })
			d.problem(about, f.Remedy, "%s", f.What)
		case f.Due:
			d.warn(about, f.Remedy, "%s", f.What)
		default:
			d.ok(about, "%s", f.What)
		}
	}
}
