package provision

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/cachedserver/cached/internal/textfile"
	"github.com/cachedserver/cached/server/config"
)

// manifest records the choices that apply to hosts that are added later. Only Names and Days change after the first run.
type manifest struct {
	Port           int            `json:"port"`
	BootstrapHosts []string       `json:"bootstrap_hosts"`
	Names          []string       `json:"names,omitempty"`
	Colocate       []string       `json:"colocate,omitempty"`
	NamedNodes     bool           `json:"named_nodes,omitempty"` // the bootstrap hosts have a node-id
	Evict          config.Evict   `json:"evict,omitempty"`
	EvictDB        config.EvictDB `json:"evict_db,omitempty"`
	MaxMemory      string         `json:"maxmemory,omitempty"`
	SentinelPort   int            `json:"sentinel_port,omitempty"`
	PlainPort      int            `json:"plain_port,omitempty"`
	Days           int            `json:"days,omitempty"`
}

// maxMemory returns the limit of the first run. Releases that did not record it wrote 50%.
func (m manifest) maxMemory() string { return cmp.Or(m.MaxMemory, "50%") }

func (r *run) loadManifest() error {
	path := r.path(manifestFile)
	text, err := textfile.ReadFile(path)
	switch r.first = errors.Is(err, fs.ErrNotExist); {
	case r.first && r.Renew:
		return fmt.Errorf("cannot renew certificates: %s was not created by cached init", r.Dir)
	case r.first && r.Update:
		return fmt.Errorf("cannot update settings: %s was not created by cached init", r.Dir)
	case r.first:
		err = r.newManifest()
		if err == nil {
			err = r.choosePlainPort()
		}
	case err == nil:
		if json.Unmarshal(text, &r.manifest) != nil || r.manifest.Port < 1 || r.manifest.Port > maxPort {
			return fmt.Errorf("%s is damaged or was not written by cached init", path)
		}
		err = r.checkFixedChoices()
	}
	if r.InheritDays && !r.Renew {
		r.Days = cmp.Or(r.manifest.Days, r.Days)
	}
	r.result.Ports = portsFrom(r.manifest.Port)
	return err
}

func (r *run) newManifest() error {
	if r.Evict.With(r.EvictDB) == "" {
		return errors.New("choose which keys may be evicted. We recommend --evict-db 1: use database 1 for cached data, and database 0 " +
			"for jobs, locks and sessions. The alternatives are --evict with key prefixes, --evict none and --evict all")
	}

	r.manifest = manifest{Port: cmp.Or(r.Port, defaultPort), BootstrapHosts: r.Hosts, Colocate: r.Colocate, NamedNodes: true, Evict: r.Evict}
	r.manifest.EvictDB, r.manifest.MaxMemory = r.EvictDB, cmp.Or(r.MaxMemory, DefaultMaxMemory)
	p := portsFrom(r.manifest.Port)
	if r.SentinelPort == nil {
		r.manifest.SentinelPort = p.DefaultSentinel()
		return nil
	}
	port := *r.SentinelPort
	if used := []int{p.Client, p.Cluster, p.Replica, p.HTTP, p.Bus}; port < 0 || port > 65535 || slices.Contains(used, port) {
		return fmt.Errorf("--sentinel-port must be between 0 and 65535, and differ from the node's other ports %v", used)
	}
	r.manifest.SentinelPort = port
	return nil
}

// choosePlainPort records the port without TLS, after all other ports are known.
func (r *run) choosePlainPort() error {
	p := portsFrom(r.manifest.Port)
	used := []int{p.Client, p.Cluster, p.Replica, p.HTTP, p.Bus}
	if r.manifest.SentinelPort != 0 {
		used = append(used, r.manifest.SentinelPort)
	}
	if r.PlainPort < 0 || r.PlainPort > 65535 || slices.Contains(used, r.PlainPort) {
		return fmt.Errorf("--plain-port must be between 0 and 65535, and differ from the node's other ports %v", used)
	}

	r.manifest.PlainPort = r.PlainPort
	return nil
}

// checkFixedChoices refuses options that contradict the first run.
func (r *run) checkFixedChoices() error {
	switch m := r.manifest; {
	case len(r.Colocate) > 0 && !slices.Equal(r.Colocate, m.Colocate):
		return fmt.Errorf("--colocate applies only to a new cluster; to add prefixes to the one in %s, use cached colocate", r.Dir)
	case r.Evict != "" && r.Evict != m.Evict, r.EvictDB != "" && r.EvictDB != m.EvictDB:
		return fmt.Errorf("--evict and --evict-db apply only to a new cluster; to change the one in %s, use cached eviction", r.Dir)
	case r.MaxMemory != "" && r.MaxMemory != m.maxMemory():
		return fmt.Errorf("--maxmemory applies only to a new cluster; to change the one in %s, use cached config set maxmemory", r.Dir)
	case r.SentinelPort != nil && *r.SentinelPort != m.SentinelPort:
		return fmt.Errorf("--sentinel-port applies only to a new cluster; to change the one in %s, use cached config set sentinel-port", r.Dir)
	case r.PlainPort != 0 && r.PlainPort != m.PlainPort:
		return fmt.Errorf("--plain-port applies only to a new cluster; to change the one in %s, see docs/operate/security.md#ports-with-tls", r.Dir)
	case r.Port != 0 && r.Port != m.Port:
		return fmt.Errorf("the cluster in %s uses port %d; omit --port", r.Dir, m.Port)
	}
	return nil
}

// writeManifest creates the manifest, or records the names and lifetime of the certificates that this run has issued.
func (r *run) writeManifest() error {
	m := r.manifest
	m.Names, m.Days = union(m.Names, r.Names), r.Days
	text, err := json.MarshalIndent(m, "", "  ")
	switch changed := len(m.Names) != len(r.manifest.Names) || m.Days != cmp.Or(r.manifest.Days, DefaultDays); {
	case r.first:
		r.add(r.path(manifestFile), append(text, '\n'), public)
	case changed && !r.result.Expires.IsZero():
		r.replace(r.path(manifestFile), append(text, '\n'), public)
	}
	return err
}
