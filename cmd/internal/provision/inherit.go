package provision

import (
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/cachedserver/cached/internal/textfile"
)

// ErrUnreachable is the error of Options.ReadCluster if no node accepts a connection.
var ErrUnreachable = errors.New("no node is reachable")

// inheritedSettings returns the settings for added hosts, or nil if they have no peers yet.
func (r *run) inheritedSettings(a access) (Settings, error) {
	if r.first || len(r.added) == 0 {
		return nil, nil
	}
	if r.ReadCluster != nil {
		s, err := r.clusterSettings()
		if err == nil {
			return s, nil
		}
		if !errors.Is(err, ErrUnreachable) {
			return nil, fmt.Errorf("%w. Correct the profile or the password in %s, or pass --offline to copy the settings from the files there", err, r.Dir)
		}
		r.warn("%v, so the settings come from the files in %s. The new hosts lack any change made on the nodes since, such as appendonly yes. "+
			"If the cluster has been started, repeat this command with --update when it is reachable.", ErrUnreachable, r.path(nodesDir))
	}
	var peers []Settings
	for _, host := range r.existing {
		text, err := r.readConfig(host)
		if err != nil {
			return nil, err
		}
		s := parseSettings(text)
		s["user"] = a.withPasswords(s["user"])
		peers = append(peers, s)
	}
	if len(peers) == 0 {
		return nil, nil
	}
	r.result.Source = r.path(nodesDir)
	return r.merge(peers), nil
}

// existingCerts returns the readable certificates of the existing hosts.
func (r *run) existingCerts() (certs []*x509.Certificate) {
	for _, host := range r.existing {
		if chain, err := readCerts(filepath.Join(NodeDir(r.Dir, host), NodeCertFile)); err == nil {
			certs = append(certs, chain[0])
		}
	}
	return certs
}

// inheritedNames returns the --names of all earlier runs. Release 0.6.0 kept those of later runs only in the certificates.
func (r *run) inheritedNames() []string {
	names := r.manifest.Names
	for _, cert := range r.existingCerts() {
		names = union(names, namesIn(cert))
	}
	return names
}

// warnOfOtherAuthority warns if added hosts default to a CA that a renewal has replaced. The key of the new CA is not stored.
func (r *run) warnOfOtherAuthority() {
	for _, cert := range r.existingCerts() {
		if len(r.added) > 0 && r.CACert == "" && cert.CheckSignatureFrom(r.ca.chain[0]) != nil {
			r.warn("other hosts have certificates from the CA %q; to use it for the new hosts, run --renew with --ca-cert and --ca-key", cert.Issuer)
			return
		}
	}
}

func (r *run) configPath(host string) string { return filepath.Join(NodeDir(r.Dir, host), ConfigFile) }

func (r *run) readConfig(host string) (string, error) {
	text, err := textfile.ReadFile(r.configPath(host))
	return string(text), err
}

func (r *run) clusterSettings() (Settings, error) {
	p, err := r.loadProfile()
	if err != nil {
		return nil, err
	}
	peers, warnings, err := r.ReadCluster(p.In(r.Dir))
	if err != nil {
		return nil, fmt.Errorf("cannot read the cluster's settings: %w", err)
	}
	r.result.Source = "the running cluster"
	r.result.Warnings = append(r.result.Warnings, warnings...)
	return r.merge(peers), nil
}

// durable matches the lines that enable persistence.
var durable = regexp.MustCompile(`(?i)^(appendonly\W+yes|save\W+\d)`)

// merge returns the most common value of each setting, except that a single peer suffices to enable persistence.
func (r *run) merge(peers []Settings) Settings {
	all, merged := Settings{}, Settings{}
	for _, p := range peers {
		maps.Copy(all, p)
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if manualSetting.MatchString(name) {
			r.warn("other nodes set %s, which is specific to a host; check it in each new %s", name, ConfigFile)
		}
		if ownSetting.MatchString(name) {
			continue
		}
		votes, best := map[string]int{}, peers[0][name]
		for _, p := range peers {
			if votes[p[name]]++; durable.MatchString(p[name]) {
				votes[p[name]] += len(peers)
			}
			if votes[p[name]] > votes[best] {
				best = p[name]
			}
		}
		if len(votes) > 1 {
			r.warn("the nodes differ in the setting %s; check it in each new %s", name, ConfigFile)
		}
		if best == "" {
			continue
		}
		if merged[name] = best; inputSetting.MatchString(name) {
			r.warn("each host needs its own copy of the file that %s names", name)
		}
	}
	if merged["aclfile"] != "" { // a node accepts only one source of users
		delete(merged, "user")
	}
	return merged
}

// updateNodes rewrites existing configuration files with the settings of the running cluster.
func (r *run) updateNodes() error {
	s, err := r.clusterSettings()
	if err != nil {
		return err
	}
	for _, host := range r.selectedHosts() {
		old, err := r.readConfig(host)
		if err != nil {
			return fmt.Errorf("cannot update %s: %w; omit --update to add a host", host, err)
		}
		if text := s.applyTo(old); text != old {
			r.add(unusedName(r.configPath(host)), []byte(old), private)
			r.replace(r.configPath(host), []byte(text), private)
		}
		r.result.Written = append(r.result.Written, host)
	}
	return nil
}
