package provision

import (
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/cachedserver/cached/cmd/internal/profile"
	"github.com/cachedserver/cached/internal/textfile"
)

const prometheusConfig = `# Paths are relative to this file. Copy the three files that the job names along with it.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

# To enable alerts, copy deploy/prometheus/alerts.yml into this directory.
rule_files:
  - "alerts*.yml"

scrape_configs:
  - job_name: cached
    scheme: https
    tls_config:
      ca_file: ` + CACertFile + `
    basic_auth:
      username: metrics
      password_file: passwords/metrics
    file_sd_configs:
      - files: [` + targetsFile + `]
`

// targetGroup is an entry in a file for Prometheus's file-based service discovery.
type targetGroup struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels,omitempty"`
}

// appendAddrs appends the addresses that list does not contain yet.
func appendAddrs(list, hosts []string, port int) []string {
	for _, host := range hosts {
		if addr := net.JoinHostPort(host, strconv.Itoa(port)); !slices.Contains(list, addr) {
			list = append(list, addr)
		}
	}
	return list
}

// loadProfile returns the stored profile, or one for the known hosts if there is none.
func (r *run) loadProfile() (profile.Profile, error) {
	if path := r.path(profile.FileName); !r.first && exists(path) {
		return profile.Read(path)
	}
	return profile.Profile{
		Addrs: appendAddrs(nil, r.knownHosts(), r.result.Ports.Client),
		TLS:   true, CACert: CACertFile, User: "operator", PasswordFile: "passwords/" + profile.UserPlaceholder,
	}, nil
}

// writeProfile creates the profile, or appends the added hosts to it.
func (r *run) writeProfile() error {
	p, err := r.loadProfile()
	if err != nil {
		return err
	}
	p.Addrs = appendAddrs(p.Addrs, r.added, r.result.Ports.Client)
	return r.writeHostList(profile.FileName, p)
}

// writePrometheus creates the Prometheus configuration, or appends the added hosts to its targets.
func (r *run) writePrometheus() error {
	if path := r.path(PrometheusFile); !exists(path) {
		r.add(path, []byte(prometheusConfig), public)
	}
	var groups []targetGroup
	if path := r.path(targetsFile); exists(path) {
		text, err := textfile.ReadFile(path)
		if err != nil {
			return err
		}
		if err := json.Unmarshal(text, &groups); err != nil {
			return fmt.Errorf("%s: %w; correct the file, or delete it to generate a new one", path, err)
		}
	}
	if len(groups) == 0 {
		groups = []targetGroup{{Targets: appendAddrs(nil, r.knownHosts(), r.result.Ports.HTTP)}}
	}
	groups[0].Targets = appendAddrs(groups[0].Targets, r.added, r.result.Ports.HTTP)
	return r.writeHostList(targetsFile, groups)
}

// writeHostList writes a JSON file if it is missing or hosts were added.
func (r *run) writeHostList(name string, content any) error {
	text, err := json.MarshalIndent(content, "", "  ")
	switch path := r.path(name); {
	case r.first || !exists(path):
		r.add(path, append(text, '\n'), public)
	case len(r.added) > 0:
		r.replace(path, append(text, '\n'), public)
	}
	return err
}
