package cli

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cmd/internal/provision"
)

func newInitCommand() *cobra.Command {
	var o provision.Options
	var offline bool
	cmd := &cobra.Command{
		Use:   "init DIR",
		Short: "Write the configuration, certificates and users of a secure cluster",
		Long: `Write a directory for each host, ready to be copied there. Every port uses TLS, and the users are
app, operator, backup and metrics. The output shows how to start the nodes, which ports to open
and how to connect. DIR also gets a connection profile for --profile, and a Prometheus
configuration. Each node is named after its host.

Keep DIR private, because it holds the passwords, the cluster secret and the key of a new CA.
The key of your own CA is never copied, so pass --ca-key on every run.

Run the command again to add hosts. They get the settings and users of the running cluster, or
those of the files in DIR if no node is reachable. Before you reuse a host's directory, for example
on a new disk, refresh it with --update. --update and --renew keep each previous file under a
numbered name, such as node.crt.1.

Separate the items of a list with commas, spaces or newlines.

Each certificate names all hosts, because some cluster clients verify every node against the host
in their URL. Renew the certificates before you put an added host in such a URL.`,
		Example: `  cached init prod --hosts 10.0.0.1,10.0.0.2,10.0.0.3
  cached init prod --hosts 10.0.0.4
  cached init prod --update
  cached init prod --renew`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.Dir = args[0]; o.Dir == "" || len(o.Hosts) == 0 && !o.Renew && !o.Update {
				return usageError("specify a directory, and --hosts, --update or --renew")
			}
			if !offline {
				o.ReadCluster = readClusterSettings
			}
			result, err := provision.Run(o)
			if err == nil {
				writeInitResult(cmd.OutOrStdout(), o, result)
				for _, warning := range result.Warnings {
					fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
				}
			}
			return err
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&o.Hosts, "hosts", nil, "`list` of the nodes' host names or IP addresses")
	f.StringSliceVar(&o.Names, "names", nil, "`list` of additional names or addresses for the certificates, such as a load balancer's or *.example.com")
	f.StringSliceVar(&o.Colocate, "colocate", nil, "`list` of key prefixes that the new cluster keeps in one partition, as in the colocate setting")
	f.IntVar(&o.Port, "port", 0, "TLS `port` for clients, from which the other ports are derived (default 6379)")
	f.StringVar(&o.CACert, "ca-cert", "", "`file` with the certificate of your own CA, followed by its issuers up to the root (default: create a CA)")
	f.StringVar(&o.CAKey, "ca-key", "", "`file` with the CA's unencrypted private key")
	f.IntVar(&o.Days, "days", 730, "`number` of days for which node certificates are valid")
	f.BoolVar(&o.Renew, "renew", false, "renew the certificates of all nodes, or of those in --hosts")
	f.BoolVar(&o.Update, "update", false, "copy the running cluster's settings and users to the directories of all nodes, or of those in --hosts")
	f.BoolVar(&offline, "offline", false, "give added hosts the settings of the files in DIR, without contacting the cluster")
	cmd.MarkFlagsMutuallyExclusive("update", "renew")
	cmd.MarkFlagsMutuallyExclusive("update", "offline")
	return cmd
}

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
		fmt.Fprintln(w, "Copy each certificate into the node's directory on its host. Running nodes load it within 5 s.")
		for _, host := range r.Written {
			fmt.Fprintf(w, "  %s\n", filepath.Join(provision.NodeDir(o.Dir, host), provision.NodeCertFile))
		}
	} else {
		writeStartSteps(w, o.Dir, append(r.Written, r.Kept...), r.Ports)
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

func writeStartSteps(w io.Writer, dir string, hosts []string, p provision.Ports) {
	fmt.Fprintf(w, `Open these ports:
  %5d  TCP          for clients and operators
  %5d  TCP          for Redis Cluster clients and the Go SDK
  %5d  TCP          for their replica reads
  %5d  TCP          for metrics, health checks and the console
  %5d  TCP and UDP  between the nodes only

Copy each directory to any path on its host, and start the node inside it:
`, p.Client, p.Cluster, p.Replica, p.HTTP, p.Bus)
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
	fmt.Fprintf(w, "  Prometheus:   https://%s/metrics, user metrics, password in %s\n", addr(p.HTTP), password("metrics"))
	fmt.Fprintf(w, "%s configures Prometheus to scrape all nodes.\n", filepath.Join(dir, provision.PrometheusFile))
}
