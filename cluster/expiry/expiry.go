// Package expiry describes when the TLS certificates of nodes expire, and what to do about it.
package expiry

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

const day = 24 * time.Hour

// Notice is how long before its expiry a certificate needs attention. The alert rules use the same period.
const Notice = 30 * day

// Certificate identifies a certificate. The zero value means that none is configured.
type Certificate struct {
	Serial   string    `json:"serial"` // in hexadecimal
	NotAfter time.Time `json:"not_after"`
}

// Set holds the certificates of one node. Of several CAs, it holds the one that expires first.
type Set struct {
	Server    Certificate `json:"server,omitzero"`
	Client    Certificate `json:"client,omitzero"`
	CA        Certificate `json:"ca,omitzero"`
	Cluster   Certificate `json:"cluster,omitzero"`
	ClusterCA Certificate `json:"cluster_ca,omitzero"`
}

// Role is a field of a Set, with its names.
type Role struct {
	*Certificate
	Field string // the common prefix of its INFO fields

	title, setting string
	isCA           bool
}

// Roles returns all fields of s, including the empty ones.
func (s *Set) Roles() []Role {
	return []Role{
		{&s.Server, "tls_server_cert", "the server certificate", "tls-cert-file", false},
		{&s.Client, "tls_client_cert", "the client certificate", "tls-client-cert-file", false},
		{&s.CA, "tls_ca_cert", "a CA certificate", "tls-ca-cert-file, tls-ca-cert-dir or the certificate's chain", true},
		{&s.Cluster, "tls_cluster_cert", "the cluster certificate", "tls-cluster-cert-file", false},
		{&s.ClusterCA, "tls_cluster_ca_cert", "a cluster CA certificate", "tls-cluster-ca-cert-file or the cluster certificate's chain", true},
	}
}

func (r Role) remedy() string {
	if r.isCA {
		return fmt.Sprintf("replace the CA with serial %s in %s, or remove it if it is no longer used (docs/operate/security.md#certificate-expiry)", r.Serial, r.setting)
	}
	text := "replace the certificate in " + r.setting + ", which needs no restart"
	if r.setting == "tls-cert-file" {
		text += ". If it is from cached init, run cached init DIR --renew and copy each node.crt to its host"
	}
	return text
}

// Finding reports the certificates that have the same role and expire at about the same time.
type Finding struct {
	What, Remedy string
	Due          bool // they expire within Notice, or have expired
	Failing      bool // peers reject them; never set for a CA, which may be an unused part of a bundle
}

// Check returns findings for all certificates of the named nodes, with the earliest expiry first.
func Check(nodes map[string]Set, now time.Time) (findings []Finding) {
	type group struct {
		Role
		when  string
		nodes []string
	}
	var groups []group
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		set := nodes[name]
		for _, r := range set.Roles() {
			if r.Serial == "" {
				continue
			}
			when := describe(r.NotAfter, now)
			if i := slices.IndexFunc(groups, func(g group) bool { return g.when == when && g.remedy() == r.remedy() }); i >= 0 {
				groups[i].nodes = append(groups[i].nodes, name)
			} else {
				groups = append(groups, group{r, when, []string{name}})
			}
		}
	}
	slices.SortStableFunc(groups, func(a, b group) int { return a.NotAfter.Compare(b.NotAfter) })
	for _, g := range groups {
		left := g.NotAfter.Sub(now)
		findings = append(findings, Finding{
			What:   g.title + " of " + strings.Join(g.nodes, ", ") + " " + g.when,
			Remedy: g.remedy(), Due: left < Notice, Failing: left <= 0 && !g.isCA,
		})
	}
	return findings
}

func describe(notAfter, now time.Time) string {
	switch left := notAfter.Sub(now); {
	case left <= 0:
		return "has expired"
	case left < 2*day:
		return "expires on " + notAfter.UTC().Format("2006-01-02 at 15:04 UTC") + ", in less than 2 days"
	default:
		return fmt.Sprintf("expires on %s, in %d days", notAfter.UTC().Format(time.DateOnly), (notAfter.Unix()-now.Unix())/int64(day.Seconds()))
	}
}
