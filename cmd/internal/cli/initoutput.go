package cli

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/cmd/internal/provision"
	"github.com/cachedserver/cached/internal/diskspace"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/internal/textfile"
	"github.com/cachedserver/cached/server/config"
)

func writeInitResult(w io.Writer, o provision.Options, r provision.Result) {
	for _, host := range r.Kept {
		fmt.Fprintf(w, "%s already exists and was not changed. Use --update to refresh its settings.\n", provision.NodeDir(o.Dir, host))
	}
	if r.Source != "" {
		fmt.Fprintf(w, "These files have the settings and users of %s:\n", r.Source)
		for _, host := range r.Written {
			fmt.Fprintf(w, "  %s\n", filepath.Join(provision.NodeDir(o.Dir, host), provision.ConfigFile))
		}
	}
	if o.Update {
		return
	}
	if o.Renew {
		fmt.Fprintln(w, "Copy these files into the node's directory on each host. Running nodes load them within 5 s.")
		for _, host := range r.Written {
			dir := provision.NodeDir(o.Dir, host)
			fmt.Fprintf(w, "  %s\n", filepath.Join(dir, provision.NodeCertFile))
			if o.NewKeys {
				fmt.Fprintf(w, "  %s\n", filepath.Join(dir, provision.NodeKeyFile))
			}
		}
	} else {
		writeStartSteps(w, o.Dir, r)
		writeFailoverAddresses(w, o.Dir, r)
		writeMemorySummary(w, r.Settings)
		writeDiskSummary(w, r.Settings)
		writeSmallHostNote(w, r)
		writeEvictionSummary(w, r)
	}
	if len(r.Written) == 0 {
		return
	}
	renew := "cached init " + shellWord(o.Dir) + " --renew"
	if o.CACert != "" {
		renew += " --ca-cert " + shellWord(o.CACert)
	}
	if o.CAKey != "" {
		renew += " --ca-key " + shellWord(o.CAKey)
	}
	fmt.Fprintf(w, "\nThe new certificates expire on %s. Keep %s in a private place, and renew them with:\n  %s\n", r.Expires.Format(time.DateOnly), o.Dir, renew)
}

func writeStartSteps(w io.Writer, dir string, r provision.Result) {
	hosts, p := append(r.Written, r.Kept...), r.Ports
	fmt.Fprintf(w, `Open these ports:
  %5d  TCP          for clients and operators
  %5d  TCP          for Redis Cluster clients and the Go SDK
  %5d  TCP          for their replica reads
  %5d  TCP          for metrics, health checks and the console
  %5d  TCP and UDP  between the nodes only
`, p.Client, p.Cluster, p.Replica, p.HTTP, p.Bus)
	plain, _ := strconv.Atoi(r.Settings.Get("port")) // 0 if the setting is absent
	if plain != 0 {
		fmt.Fprintf(w, "  %5d  TCP          for clients without TLS\n", plain)
	}
	if port := sentinelPortOf(r.Settings); port != 0 {
		fmt.Fprintf(w, "  %5d  TCP          for Sentinel clients\n", port)
	}
	fmt.Fprintln(w, "\nCopy each directory to any path on its host, and start the node inside it:")
	for _, host := range hosts {
		fmt.Fprintf(w, "  (cd %s && cached %s)\n", shellWord(provision.NodeDir(dir, host)), provision.ConfigFile)
	}
	ca := shellWord(filepath.Join(dir, provision.CACertFile))
	addr := func(port int) string { return net.JoinHostPort(hosts[0], strconv.Itoa(port)) }
	password := func(user string) string { return shellWord(provision.PasswordFile(dir, user)) }
	fmt.Fprintf(w, `
When all nodes are running, connect with --profile, or set CACHED_PROFILE to the same path:
  cached status --profile %[1]s
  cached backup first-backup --profile %[1]s --user backup
`, shellWord(dir))
	fmt.Fprintf(w, "  REDISCLI_AUTH=\"$(cat %s)\" redis-cli -h %s -p %d --tls --cacert %s --user app\n", password("app"), hosts[0], p.Client, ca)
	fmt.Fprintf(w, "\nGive clients the CA certificate %s and their password:\n", ca)
	fmt.Fprintf(w, "  Applications: rediss://app:PASSWORD@%s, password in %s\n", addr(p.Client), password("app"))
	if plain != 0 {
		fmt.Fprintf(w, "  Without TLS:  redis://app:PASSWORD@%s, which sends the password and data unencrypted\n", addr(plain))
	}
	fmt.Fprintf(w, "  Prometheus:   https://%s/metrics, user metrics, password in %s\n", addr(p.HTTP), password("metrics"))
	fmt.Fprintf(w, "%s configures Prometheus to scrape all nodes.\n", filepath.Join(dir, provision.PrometheusFile))
}

func sentinelPortOf(s provision.Settings) int {
	port, _ := strconv.Atoi(s.Get("sentinel-port")) // 0 if the setting is absent
	return port
}

// writeFailoverAddresses prints the ways to connect that do not depend on one host.
func writeFailoverAddresses(w io.Writer, dir string, r provision.Result) {
	all := func(port int) string {
		var addrs []string
		for _, host := range r.Hosts {
			addrs = append(addrs, net.JoinHostPort(host, strconv.Itoa(port)))
		}
		return strings.Join(addrs, ",")
	}
	line := func(label, format string, args ...any) {
		fmt.Fprintf(w, "  %-14s %s\n", label, fmt.Sprintf(format, args...))
	}
	fmt.Fprintln(w, "\nA URL with one host fails with that host. In production, connect in one of these ways:")
	ca := strings.ReplaceAll(url.QueryEscape(filepath.Join(dir, provision.CACertFile)), "%2F", "/")
	line("Go SDK:", "rediss://app:PASSWORD@%s?ssl_ca_certs=%s", all(r.Ports.Client), ca)
	if port := sentinelPortOf(r.Settings); port == 0 {
		line("Sentinel:", "disabled; to enable it, set sentinel-port %d and sentinel-password on every node", r.Ports.DefaultSentinel())
	} else {
		line("Sentinel:", "%s with TLS, master name %s", all(port), cmp.Or(r.Settings.Get("sentinel-master-name"), "mymaster"))
		line("", "Log in to the master and the Sentinels as app. The Sentinels also accept %s", sentinelLogin(dir, r.Settings))
	}
	line("Load balancer:", "forward TCP to port %d of all hosts, and check /readyz with HTTPS on port %d.", r.Ports.Client, r.Ports.HTTP)
	line("", "The certificates need the balancer's name; add it with --renew --names NAME.")
	if len(r.Hosts) < 3 {
		fmt.Fprintln(w, "The cluster needs three hosts to survive the failure of one.")
	}
}

// sentinelLogin describes where the current Sentinel password is.
func sentinelLogin(dir string, s provision.Settings) string {
	password, path := s.Get("sentinel-password"), provision.PasswordFile(dir, "sentinel")
	if password == "" {
		return "no password"
	}
	if saved, err := textfile.ReadFile(path); err != nil || strings.TrimSpace(string(saved)) != password {
		return "the sentinel-password in " + provision.ConfigFile
	}
	return "the password in " + shellWord(path)
}

func writeMemorySummary(w io.Writer, s provision.Settings) {
	switch limit := cmp.Or(s.Get("maxmemory"), "50%"); {
	case strings.HasSuffix(limit, "%"):
		fmt.Fprintf(w, "\nEach node may use %s of its host's memory (maxmemory). Lower that limit if the host runs other programs.\n", limit)
	case limit == "0":
		fmt.Fprintln(w, "\nThe nodes have no memory limit (maxmemory 0).")
	default:
		fmt.Fprintf(w, "\nEach node may use %s of memory (maxmemory).\n", limit)
	}
}

func writeDiskSummary(w io.Writer, s provision.Settings) {
	if s.Get("appendonly") != "yes" {
		return
	}

	if caches := cacheDatabasesOf(s); len(caches) > 0 {
		// The hosts may get a dump.rdb after this run, so the exception is always printed.
		fmt.Fprintf(w, "The cache in %s has two replicas and reaches no disk or backup, unless the cluster starts from a dump.rdb or an append-only log.\n",
			retention.NameDatabases(caches))
		fmt.Fprintln(w, "In that case it is stored like the other keys, and cached doctor prints the command that moves it off the disk.")
	}
	if evictsOnlyCaches(s) {
		fmt.Fprintf(w, "Each host needs disk space of %d times the size of the other keys, plus %s.\n", diskspace.Factor, size(diskspace.Overhead))
		return
	}

	need := fmt.Sprintf("%d times its maxmemory plus %s", diskspace.Factor, size(diskspace.Overhead))
	limit, c := s.Get("maxmemory"), config.New()
	err := c.Set([]string{"maxmemory", limit}, true)
	if err == nil && !strings.HasSuffix(limit, "%") && c.Int("maxmemory") > 0 {
		need = size(diskspace.Needed(c.Int("maxmemory")))
	}
	fmt.Fprintf(w, "Each host needs %s of disk space, and more with value-compression. A smaller disk limits the data.\n", need)
}

func cacheDatabasesOf(s provision.Settings) []int {
	return slices.DeleteFunc(config.EvictDB(s.Get("evict-db")).Numbers(), func(db int) bool { return db == 0 })
}

// evictsOnlyCaches reports whether all evictable keys are in cache databases.
func evictsOnlyCaches(s provision.Settings) bool {
	databases := config.EvictDB(s.Get("evict-db"))
	return config.Evict(s.Get("evict")).With(databases) == config.EvictNone && databases != "" && databases.Numbers()[0] != 0
}

func writeSmallHostNote(w io.Writer, r provision.Result) {
	if len(r.Hosts) == 3 && evictsOnlyCaches(r.Settings) {
		fmt.Fprintln(w, "One of the three hosts may be small, with memory only for the other keys. It could not rebuild a lost cache replica.")
	}
}

func writeEvictionSummary(w io.Writer, r provision.Result) {
	choice := evictChoice{config.Evict(r.Settings.Get("evict")), config.EvictDB(r.Settings.Get("evict-db"))}
	evict, policy := choice.prefixes.With(choice.databases), r.Settings.Get("maxmemory-policy")
	switch protected := policy == "noeviction" || policy == "" && evict.Defaults() != nil; {
	case !protected:
		fmt.Fprintln(w, "Jobs, locks and sessions can be evicted when memory is full. To change that, run cached eviction.")
	case choice.String() != "":
		fmt.Fprintf(w, "Only %s can be evicted. They use all memory that other keys leave free.\n", choice)
		fmt.Fprintln(w, "If other keys fill the memory, writes fail with OOM. To change the choice, run cached eviction.")
		writeApplicationURLs(w, r, choice.databases.Numbers())
	default:
		fmt.Fprintln(w, "No key is evicted unless a rule allows it. When memory is full, writes fail with OOM.")
	}
}

// writeApplicationURLs prints the URLs of the first protected database and the first cache database, if there is one.
func writeApplicationURLs(w io.Writer, r provision.Result, caches []int) {
	if len(caches) == 0 {
		return
	}

	protected := 0
	for slices.Contains(caches, protected) {
		protected++
	}

	server := "rediss://app:PASSWORD@" + net.JoinHostPort(r.Hosts[0], strconv.Itoa(r.Ports.Client))
	fmt.Fprintln(w, "\nGive your application two URLs. With Sentinel or a load balancer, use the same database numbers.")
	fmt.Fprintf(w, "  Jobs, sessions and locks: %s/%d\n", server, protected)
	fmt.Fprintf(w, "  Cache:                    %s/%d\n", server, caches[0])
}
