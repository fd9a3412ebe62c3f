// Package provision writes the configuration, certificates and secrets of a cluster for cached init.
//
// A run prepares all files in memory before it writes any, so invalid input changes nothing. Only the
// first run generates the shared secrets. Later runs read them, and fail if one is missing.
//
// The directory goes out of date as soon as a setting changes on the nodes. Added hosts therefore take
// their settings and users from the running cluster, and from the directory only as a fallback.
package provision

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/cmd/internal/profile"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/config"
)

// Names in the output directory and in the directory of a node.
const (
	CACertFile     = "ca.crt"
	ConfigFile     = "cached.conf"
	NodeCertFile   = "node.crt"
	NodeKeyFile    = "node.key"
	PrometheusFile = "prometheus.yml"

	caKeyFile    = "ca.key"
	secretFile   = "cluster-secret"
	manifestFile = "cluster.json"
	nodesDir     = "nodes"
	targetsFile  = "prometheus-targets.json"
)

// DefaultDays is the default lifetime of node certificates.
const DefaultDays = 730

// DefaultMaxMemory is the maxmemory of a new cluster. The rest of a host's memory is for the kernel and for tools.
const DefaultMaxMemory = "75%"

// Options are the arguments of cached init.
type Options struct {
	Dir           string
	Hosts         []string
	Names         []string // additional names in the certificates
	Port          int      // 0 selects the port of the first run, or 6379
	CACert, CAKey string   // files of the user's own CA
	Days          int      // lifetime of node certificates
	InheritDays   bool     // added hosts get the lifetime of the latest certificates instead, if it is recorded
	Evict         config.Evict
	EvictDB       config.EvictDB
	MaxMemory     string // "" selects DefaultMaxMemory
	SentinelPort  *int   // nil selects the default port
	PlainPort     int    // client port without TLS, or 0 for none
	Renew         bool
	NewKeys       bool     // Renew also replaces the private keys
	Colocate      []string // rules of the colocate setting
	Update        bool     // requires ReadCluster

	// ReadCluster returns the settings of each reachable node. If it is nil, no node is contacted.
	ReadCluster func(profile.Profile) (nodes []Settings, warnings []string, err error)
}

// Result describes a successful run.
type Result struct {
	Written  []string // hosts with a new directory, updated settings or a renewed certificate
	Kept     []string // hosts whose directory already existed
	Hosts    []string // all hosts of the cluster, unless the run updates or renews
	Settings Settings // of one host in Written or Kept, likewise
	Ports    Ports
	Expires  time.Time // of the new certificates
	Source   string    // of the copied settings, if any
	Warnings []string
}

// run is the state of one call of Run.
type run struct {
	Options
	manifest manifest
	first    bool
	existing []string // hosts that have a directory from an earlier run
	added    []string // hosts that get a directory in this run
	ca       *authority
	files    []file
	result   Result
}

// Run creates a directory for each host that has none, updates settings, or renews certificates.
func Run(o Options) (Result, error) {
	r := &run{Options: o}
	prepare := r.addNodes
	if o.Renew {
		prepare = r.renewNodes
	} else if o.Update {
		prepare = r.updateNodes
	}
	for _, step := range []func() error{r.validate, r.loadManifest, r.findExisting, r.loadAuthority, prepare, r.writeManifest, r.writeProfile, r.writePrometheus} {
		if err := step(); err != nil {
			return Result{}, err
		}
	}
	return r.result, writeFiles(r.files)
}

func (r *run) path(name string) string { return filepath.Join(r.Dir, name) }

func (r *run) warn(format string, args ...any) {
	r.result.Warnings = append(r.result.Warnings, fmt.Sprintf(format, args...))
}

func (r *run) validate() (err error) {
	switch {
	case r.Port < 0 || r.Port > maxPort:
		return fmt.Errorf("--port must be between 1 and %d, because the bus port is %d higher", maxPort, busOffset)
	case r.Days < 1 || r.Days > caDays:
		return fmt.Errorf("--days must be between 1 and %d", caDays)
	}
	if err := r.EvictDB.Check(r.Evict, int(config.New().Int("databases"))); err != nil {
		return fmt.Errorf("--evict-db: %w", err)
	}
	if err := checkMaxMemory(r.MaxMemory); err != nil {
		return fmt.Errorf("--maxmemory: %w", err)
	}

	rules, err := layout.ParseRules(r.Colocate...)
	if err != nil {
		return fmt.Errorf("--colocate: %w", err)
	}
	r.Colocate = rules.Words()
	if r.Hosts, err = parseHosts("--hosts", r.Hosts, parseHost); err != nil {
		return err
	}
	r.Names, err = parseHosts("--names", r.Names, parseCertName)
	return err
}

// checkMaxMemory refuses a value that a node would refuse, and a number that lacks its unit, such as 75.
func checkMaxMemory(text string) error {
	if text == "" {
		return nil
	}

	c := config.New()
	if err := c.Set([]string{"maxmemory", text}, true); err != nil {
		return fmt.Errorf("%q is neither a size such as 4gb nor a percentage from 1%% to 100%%", text)
	}
	if n := c.Int("maxmemory"); n > 0 && n < 1<<20 && !strings.HasSuffix(text, "%") {
		return fmt.Errorf("%s is only %d bytes; specify a size such as 4gb, or a percentage such as %s", text, n, DefaultMaxMemory)
	}
	return nil
}

// NodeDir returns the directory of a host. Colons are replaced because scp and Windows reserve them.
func NodeDir(dir, host string) string {
	return filepath.Join(dir, nodesDir, strings.ReplaceAll(host, ":", "_"))
}

func (r *run) findExisting() error {
	entries, err := os.ReadDir(r.path(nodesDir))
	if r.first || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		host, ok := parseHost(strings.ReplaceAll(e.Name(), "_", ":"))
		if ok && exists(r.configPath(host)) {
			r.existing = append(r.existing, host)
		}
	}
	return err
}

// knownHosts returns the hosts that have a directory, or the bootstrap hosts if none has.
func (r *run) knownHosts() []string {
	if len(r.existing) > 0 {
		return r.existing
	}
	return r.manifest.BootstrapHosts
}

// selectedHosts returns the hosts to update or renew.
func (r *run) selectedHosts() []string {
	if len(r.Hosts) > 0 {
		return r.Hosts
	}
	return r.existing
}

func (r *run) addNodes() error {
	access, err := r.loadAccess()
	if err != nil {
		return err
	}
	peers := union(r.manifest.BootstrapHosts, r.existing, r.Hosts)
	if slices.ContainsFunc(peers, func(h string) bool { return isLoopback(h) != isLoopback(peers[0]) }) {
		return errors.New("--hosts: a cluster cannot mix loopback and other addresses, because its nodes could not reach each other")
	}
	for _, host := range r.Hosts {
		if slices.Contains(r.existing, host) {
			r.result.Kept = append(r.result.Kept, host)
			text, err := r.readConfig(host)
			if err != nil {
				return err
			}
			r.result.Settings = parseSettings(text)
		} else {
			r.added = append(r.added, host)
		}
	}
	inherited, err := r.inheritedSettings(access)
	if err != nil {
		return err
	}
	r.result.Hosts = union(r.knownHosts(), r.Hosts)
	names := union(peers, r.inheritedNames())
	r.warnOfOtherAuthority()
	for _, host := range r.added {
		text := r.nodeConfig(host, peers, access)
		if inherited != nil {
			text = inherited.applyTo(text)
		}
		r.result.Settings = parseSettings(text)
		key, keyPEM, err := newKey()
		if err != nil {
			return err
		}
		// The certificate names all peers, because some cluster clients verify every node against the host in their URL.
		cert, err := r.issue(host, key.Public(), names)
		if err != nil {
			return err
		}
		dir := NodeDir(r.Dir, host)
		r.add(filepath.Join(dir, NodeKeyFile), keyPEM, private)
		r.add(filepath.Join(dir, NodeCertFile), cert, public)
		r.add(filepath.Join(dir, CACertFile), encodeCerts(r.ca.chain), public)
		r.add(r.configPath(host), []byte(text), private) // last, because it marks the directory as complete
		r.result.Written = append(r.result.Written, host)
	}
	return nil
}

// renewNodes issues new certificates. It keeps the keys unless NewKeys is set, so that a script which copies only the
// certificate cannot leave a host with a mismatched pair.
func (r *run) renewNodes() error {
	hosts := r.selectedHosts()
	if len(hosts) == 0 {
		return fmt.Errorf("cannot renew certificates: %s contains no nodes", r.path(nodesDir))
	}
	for _, host := range hosts {
		path := filepath.Join(NodeDir(r.Dir, host), NodeCertFile)
		old, err := readCerts(path)
		if err != nil {
			return fmt.Errorf("cannot renew the certificate of %s: %w", host, err)
		}
		publicKey := old[0].PublicKey
		if r.NewKeys {
			key, keyPEM, err := newKey()
			if err != nil {
				return err
			}
			publicKey = key.Public()
			r.replace(filepath.Join(NodeDir(r.Dir, host), NodeKeyFile), keyPEM, private)
		}

		cert, err := r.issue(host, publicKey, union(namesIn(old[0]), r.existing, r.manifest.Names))
		if err != nil {
			return err
		}
		r.add(unusedName(path), encodeCerts(old), public)
		r.replace(path, cert, public)
	}
	r.result.Written = hosts
	return nil
}

func union(lists ...[]string) []string {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}
