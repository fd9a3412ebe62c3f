package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cmd/internal/provision"
)

func newInitCommand() *cobra.Command {
	var o provision.Options
	var offline bool
	var evict evictFlags
	var sentinelPort int
	cmd := &cobra.Command{
		Use:   "init DIR",
		Short: "Write the configuration, certificates and users of a secure cluster",
		Long: `Write a directory for each host, ready to be copied there. Every port uses TLS, and the users are
app, operator, backup and metrics. The output shows how to start the nodes, which ports to open
and how to connect. DIR also gets a connection profile for --profile, and a Prometheus
configuration. Each node is named after its host.

A new cluster needs a choice of the keys that may be evicted. We recommend --evict-db 1, with
database 1 used only for the cache, which then needs no disk. You can also list the prefixes of your
cache entries in --evict, or pass --evict none; both store all keys on disk. For a pure cache, pass
--evict all.

Keep DIR private, because it holds the passwords, the cluster secret and the key of a new CA.
The key of your own CA is never copied, so pass --ca-key on every run.

Run the command again to add hosts. They get the settings and users of the running cluster, or
those of the files in DIR if no node is reachable. Their certificates get the earlier --names and
--days. Before you reuse a host's directory, for example on a new disk, refresh it with --update.
--update and --renew keep each previous file under a numbered name, such as node.crt.1.

Separate the items of a list with commas, spaces or newlines.

Each certificate names all hosts, because some cluster clients verify every node against the host
in their URL. Renew the certificates before you put an added host in such a URL.`,
		Example: `  cached init prod --hosts 10.0.0.1,10.0.0.2,10.0.0.3 --evict-db 1
  cached init prod --hosts 10.0.0.4
  cached init prod --update
  cached init prod --renew`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.Dir = args[0]; o.Dir == "" || len(o.Hosts) == 0 && !o.Renew && !o.Update {
				return usageError("specify a directory, and --hosts, --update or --renew")
			}
			if o.NewKeys && !o.Renew {
				return usageError("--new-keys requires --renew")
			}
			choice, err := evict.parse()
			if err != nil {
				return err
			}
			o.Evict, o.EvictDB = choice.prefixes, choice.databases
			if cmd.Flags().Changed("sentinel-port") {
				o.SentinelPort = &sentinelPort
			}
			o.InheritDays = !cmd.Flags().Changed("days")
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
	evict.add(f, "none, or all")
	f.StringVar(&o.MaxMemory, "maxmemory", "", "memory `limit` of each node, such as 4gb, or a percentage of its host's memory (default "+provision.DefaultMaxMemory+")")
	f.StringSliceVar(&o.Names, "names", nil, "`list` of additional names or addresses for the certificates, such as a load balancer's or *.example.com")
	f.StringSliceVar(&o.Colocate, "colocate", nil, "`list` of key prefixes that the new cluster keeps in one partition, as in the colocate setting")
	f.IntVar(&o.Port, "port", 0, "TLS `port` for clients, from which the other ports are derived (default 6379)")
	f.IntVar(&sentinelPort, "sentinel-port", 0, "`port` for Sentinel clients, or 0 for none (default: derived from --port, normally 26379)")
	f.IntVar(&o.PlainPort, "plain-port", 0, "additional client `port` without TLS; the cluster and Sentinel ports then also accept such clients, and all still require a password")
	f.StringVar(&o.CACert, "ca-cert", "", "`file` with the certificate of your own CA, followed by its issuers up to the root (default: create a CA)")
	f.StringVar(&o.CAKey, "ca-key", "", "`file` with the CA's unencrypted private key")
	f.IntVar(&o.Days, "days", provision.DefaultDays, "`number` of days for which node certificates are valid")
	f.BoolVar(&o.Renew, "renew", false, "renew the certificates of all nodes, or of those in --hosts")
	f.BoolVar(&o.NewKeys, "new-keys", false, "with --renew, also replace the private keys, and discard the old ones")
	f.BoolVar(&o.Update, "update", false, "copy the running cluster's settings and users to the directories of all nodes, or of those in --hosts")
	f.BoolVar(&offline, "offline", false, "give added hosts the settings of the files in DIR, without contacting the cluster")
	cmd.MarkFlagsMutuallyExclusive("update", "renew")
	cmd.MarkFlagsMutuallyExclusive("update", "offline")
	return cmd
}
