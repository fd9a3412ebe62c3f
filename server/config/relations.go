package config

import (
	"fmt"
	"slices"
	"strings"
)

// view is the settings as they are or, with changes, as they would be.
type view struct {
	c       *Config
	changes map[*Ref]*Value
}

func (c *Config) view() view { return view{c: c} }

func (v view) value(name string) *Value {
	r := v.c.Ref(name)
	if n := v.changes[r]; n != nil {
		return n
	}
	return r.v.Load()
}

func (v view) int(name string) int64     { return v.value(name).num }
func (v view) bool(name string) bool     { return v.value(name).num != 0 }
func (v view) string(name string) string { return v.value(name).text }

// fault names the setting that should change, and where it was set.
func (v view) fault(name, problem, remedy string) Fault {
	r := v.c.Ref(name)
	f := Fault{Where: r.where, Setting: name, Problem: problem, Remedy: remedy}
	if !r.set.Secret {
		f.Value = v.value(name).written
	}
	return f
}

// relations returns every broken relation between settings.
func relations(v view) Faults {
	var faults Faults
	for _, check := range []func(view) Faults{
		someDoor, portsDiffer, protectedMode, tlsNeeds, clusterNeeds, sentinelNeeds, evictNeeds, evictDBNeeds,
	} {
		faults = append(faults, check(v)...)
	}
	return faults
}

func someDoor(v view) Faults {
	if v.int("port") != 0 || v.int("tls-port") != 0 || v.string("unixsocket") != "" {
		return nil
	}
	return Faults{v.fault("port", "no client could connect because port, tls-port and unixsocket are all disabled", "set port, tls-port or unixsocket")}
}

// portsDiffer compares doors that were given; a derived http port gives way by
// itself.
func portsDiffer(v view) Faults {
	var faults Faults
	seen := map[int64]string{}
	for _, name := range []string{"port", "tls-port", "cluster-port", "cluster-replica-port", "bus-port", "http-port", "sentinel-port"} {
		n := v.int(name)
		if n <= 0 {
			continue
		}
		if other := seen[n]; other != "" {
			faults = append(faults, v.fault(name, "uses the same port as the setting "+other, "change one of the two ports, or disable one by setting it to 0"))
		}
		seen[n] = name
	}
	return faults
}

// protectedMode refuses a server that anybody could use. Whether declared users
// close it is seen by whoever reads them: see Exposed.
func protectedMode(v view) Faults {
	if hasLogins(v) {
		return nil
	}
	return exposed(v)
}

// hasLogins reports whether the configuration has a password or users.
func hasLogins(v view) bool {
	return v.string("requirepass") != "" || v.string("aclfile") != "" || v.int("user") > 0
}

// Exposed returns why a server whose default user needs no password would be
// open to anybody, nil if only this machine could reach it or that is wanted.
func (c *Config) Exposed() error {
	if faults := exposed(c.view()); len(faults) > 0 {
		return faults
	}
	return nil
}

func exposed(v view) Faults {
	certs := v.int("port") == 0 && v.string("tls-auth-clients") == "yes"
	if !v.bool("protected-mode") || certs || v.int("port") == 0 && v.int("tls-port") == 0 {
		return nil
	}
	for _, word := range v.value("bind").Words() {
		if loopback(word) {
			continue
		}
		return Faults{v.fault("bind", fmt.Sprintf("refusing to listen on %s when no password is set", strings.TrimPrefix(word, "-")),
			"set requirepass (or CACHED_REQUIREPASS_FILE), or bind to 127.0.0.1. On a trusted network, you can set protected-mode no")}
	}
	return nil
}

func tlsNeeds(v view) (faults Faults) {
	trusted := v.string("tls-ca-cert-file") != "" || v.string("tls-ca-cert-dir") != ""
	if v.int("tls-port") != 0 {
		faults = append(faults, ownCertificate(v, "tls-port", "tls-port 0")...)
		if v.string("tls-auth-clients") != "no" && !trusted {
			faults = append(faults, v.fault("tls-port", "needs tls-ca-cert-file or tls-ca-cert-dir to check client certificates", "provide a CA certificate, or set tls-auth-clients no"))
		}
	}
	if v.bool("http-tls") {
		faults = append(faults, ownCertificate(v, "http-tls", "http-tls no")...)
	}
	if v.bool("tls-cluster") {
		switch own, key := v.string("tls-cluster-cert-file") != "", v.string("tls-cluster-key-file") != ""; {
		case !own && !key:
			faults = append(faults, ownCertificate(v, "tls-cluster", "tls-cluster no")...)
		case !own:
			faults = append(faults, v.fault("tls-cluster-key-file", "needs tls-cluster-cert-file", "set both or neither"))
		case !key:
			faults = append(faults, v.fault("tls-cluster-cert-file", "needs tls-cluster-key-file", "set both or neither"))
		}
		if !trusted && v.string("tls-cluster-ca-cert-file") == "" {
			faults = append(faults, v.fault("tls-cluster", "needs tls-cluster-ca-cert-file, tls-ca-cert-file or tls-ca-cert-dir to check other nodes' certificates", "provide a CA certificate, or set tls-cluster no"))
		}
	}
	return faults
}

// ownCertificate wants a certificate and its key, which a setting needs.
func ownCertificate(v view, setting, without string) (faults Faults) {
	for _, name := range []string{"tls-cert-file", "tls-key-file"} {
		if v.string(name) == "" {
			faults = append(faults, v.fault(setting, "needs "+name, "set "+name+", or set "+without))
		}
	}
	return faults
}

// cautions returns what is allowed and probably not meant.
func cautions(v view) []string {
	var list []string
	bound, machine := v.int("maxmemory"), v.c.Machine()
	if machine > 0 && bound > machine {
		list = append(list, fmt.Sprintf("maxmemory %s is more than the %d MiB available to the machine or container; the process may be OOM-killed unless you lower maxmemory", v.value("maxmemory").written, machine>>20))
	}
	if v.int("proto-max-bulk-len") > v.int("client-query-buffer-limit") {
		list = append(list, "proto-max-bulk-len exceeds client-query-buffer-limit, so a client that sends a large argument can be disconnected; raise client-query-buffer-limit")
	}
	if v.bool("tls-cluster") && v.string("tls-cluster-ca-cert-file") == "" && v.int("tls-port") != 0 && v.string("tls-auth-clients") != "no" {
		list = append(list, "anyone with a client certificate can join the cluster as a node, because the same CA is trusted for clients and nodes: set tls-cluster-ca-cert-file to a separate CA for nodes")
	}
	return slices.Concat(list, allowListCautions(v), httpCautions(v), sentinelCautions(v), evictCautions(v))
}

// httpCautions are for an http port that others than this machine reach.
func httpCautions(v view) []string {
	port, _ := v.httpPort()
	auth := v.string("http-auth")
	switch at := v.httpBind(); {
	case port == 0 || loopback(at):
		return nil
	case auth != "yes" && v.string("http-port-allow") != "":
		return nil
	case auth == "no", auth == "auto" && !hasLogins(v):
		return []string{fmt.Sprintf("anyone who can reach this node (bound to %s) can read metrics and node names on HTTP port %d. To require a login, set http-auth yes and http-tls yes", strings.TrimPrefix(at, "-"), port)}
	case !v.bool("http-tls"):
		return []string{"passwords are sent to http-port unencrypted: set http-tls yes, or http-bind 127.0.0.1"}
	}
	return nil
}

// clusterNeeds checks what a cluster asks for.
func clusterNeeds(v view) Faults {
	if !v.bool("cluster-enabled") && v.string("join") == "" {
		return nil
	}
	var faults Faults
	if n := v.int("partitions"); n&(n-1) != 0 || n > 1 && n < 16 {
		faults = append(faults, v.fault("partitions", "must be 1 or a power of two of at least 16", "use auto, 1, or 16, 32, 64 ... 4096"))
	}
	if v.int("bootstrap-expect") > 0 && v.string("join") == "" {
		faults = append(faults, v.fault("bootstrap-expect", "needs the addresses of the nodes, but the join setting is empty", "list the same addresses in the join setting of every node"))
	}
	if words := v.value("replicaof").Words(); len(words) == 2 && !strings.EqualFold(words[0], "no") {
		faults = append(faults, v.fault("replicaof", "a cluster node cannot replicate from a master", "remove this setting, or remove cluster-enabled and join"))
	}
	if v.int("bus-port") == 0 && v.basePort()+busOffset > 65535 {
		setting := "port"
		if v.int("port") == 0 {
			setting = "tls-port"
		}
		faults = append(faults, v.fault(setting, fmt.Sprintf("the cluster bus port (this port + %d) would exceed 65535", busOffset), "set bus-port, or choose a port below 55536"))
	}
	return append(faults, joinList(v)...)
}

// joinList finds entries of join that can never be an address.
func joinList(v view) (faults Faults) {
	for _, entry := range splitJoin(v.string("join")) {
		if !strings.HasPrefix(entry, "file:") && !isNodeAddress(entry) {
			f := v.fault("join", fmt.Sprintf("%q is not a valid node address", entry),
				"use host, host:busport, an SRV name or file:PATH (the default bus port is the client port + 10000)")
			f.Value = "" // the problem quotes the entry
			faults = append(faults, f)
		}
	}
	return faults
}
