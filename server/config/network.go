package config

import (
	"errors"
	"net"
	"strings"
)

func networkSettings() []Setting {
	return []Setting{
		{Name: "bind", Kind: Words("a list of addresses, or \"*\" for all interfaces", 16, checkBind),
			Default: "127.0.0.1 -::1", Local: true, Common: true,
			Doc: "Addresses to listen on. A leading dash, as in \"-::1\", marks an address as optional. The node skips optional addresses that the machine does not have. Only a standalone node can change this setting at run time."},
		{Name: "port", Kind: Int(0, 65535), Default: "6379", Local: true, Common: true,
			Doc: "TCP port that Redis clients connect to. The value 0 disables the port. Only a standalone node can change this setting at run time. Changing the client port at run time does not move the other ports, such as http-port."},
		{Name: "port-mode", Kind: Enum("auto", "standalone"), Default: "auto", Ours: true, Pinnable: true,
			Doc: "Whether clients see the nodes as a Redis Cluster or as a single Redis server. This setting applies to the client port, the TLS port and the Unix socket. With \"auto\", the INFO and CLUSTER commands describe the cluster, so Redis Cluster clients can start there. With \"standalone\", they reply as a standalone Redis server does. If port-mode is not set at all, it is \"auto\", except that StackExchange.Redis sees a standalone server when it connects through sentinel-port."},
		{Name: "cluster-port", Kind: AutoPort(), Default: "auto", Fixed: true,
			Doc: "Port that cluster-aware Redis clients connect to (cluster mode only). The value \"auto\" selects the client port plus 1000 (7379 by default), if that port is free. The value 0 disables the cluster port. It accepts TLS if tls-port is set, and unencrypted connections unless the client port is disabled. Unlike in Redis, this is not the port for traffic between nodes; see bus-port."},
		{Name: "cluster-replica-port", Kind: AutoPort(), Default: "auto", Fixed: true, Ours: true,
			Doc: "Port on which Redis Cluster clients see this node as a replica. The value \"auto\" selects the client port plus 2000 (8379 by default), if that port is free. With 0, or without a cluster port, these clients do not use the node for replica reads."},
		{Name: "bus-port", Kind: Int(0, 65535), Default: "0", Fixed: true, Ours: true,
			Doc: "Port for traffic between cluster nodes. The value 0 selects the client port plus 10000."},
		{Name: "http-port", Kind: AutoPort(), Default: "auto", Fixed: true, Ours: true, Common: true,
			Doc: "Port for /metrics, /livez, /readyz and /debug/pprof. The value \"auto\" selects the client port plus 2742 (9121 by default), if that port is free. If the client port is disabled, \"auto\" selects the TLS port plus 2742, except that a cluster member keeps the port that it had before. The value 0 disables HTTP."},
		{Name: "http-bind", Kind: Words("an address, \"*\" for all interfaces, or empty", 1, checkBind), Fixed: true, Ours: true,
			Doc: "Address that http-port listens on. If empty, the first address in the \"bind\" setting is used."},
		{Name: "http-auth", Kind: Enum("auto", "yes", "no"), Default: "auto", Fixed: true, Ours: true,
			Doc: "Requires HTTP basic authentication on http-port. With \"auto\", it is required whenever Redis clients must log in. The user must have permission to run INFO. The endpoints /livez and /readyz never require authentication."},
		{Name: "http-tls", Kind: Bool(), Default: "no", Fixed: true, Ours: true,
			Doc: "Serves http-port over TLS, using tls-cert-file. Client certificates are not requested."},
		{Name: "sentinel-port", Kind: Int(0, 65535), Default: "0", Fixed: true, Ours: true,
			Doc: "Port on which the node acts as a Redis Sentinel, usually 26379. The value 0 disables Sentinel support. If you use Sentinel clients, set this port on every node. It accepts TLS if tls-port is set, and unencrypted connections unless the client port is disabled. With Sentinel support on, a node that stops being the master disconnects its clients, so that they look up the new master. A node that loses contact with the cluster also disconnects its clients."},
		{Name: "sentinel-master-name", Kind: Text("a name without spaces"), Default: "mymaster", Fixed: true, Ours: true,
			Doc: "Name of the master that Sentinel clients ask for. Use the same name on every node."},
		{Name: "sentinel-password", Kind: password("a password, or empty for none"), Secret: true, Local: true, Ours: true,
			Doc: "Password for sentinel-port, which also accepts the password of any ACL user. If empty, that port requires no password, even if requirepass is set."},
		{Name: "port-allow", Kind: Networks(), Local: true, Ours: true,
			Doc: "Addresses that may connect to the client port. If the list is empty, any address may connect. Local connections are always allowed. Changing the list does not affect open connections."},
		{Name: "tls-port-allow", Kind: Networks(), Local: true, Ours: true, Doc: "Addresses that may connect to tls-port. The list works like port-allow."},
		{Name: "cluster-port-allow", Kind: Networks(), Local: true, Ours: true, Doc: "Addresses that may connect to cluster-port and cluster-replica-port. The list works like port-allow."},
		{Name: "bus-port-allow", Kind: Networks(), Local: true, Ours: true, Doc: "Addresses that may connect to bus-port. The list works like port-allow. If you set it, include the address of every node."},
		{Name: "http-port-allow", Kind: Networks(), Local: true, Ours: true, Doc: "Addresses that may connect to http-port. The list works like port-allow."},
		{Name: "sentinel-port-allow", Kind: Networks(), Local: true, Ours: true, Doc: "Addresses that may connect to sentinel-port. The list works like port-allow."},
		{Name: "unixsocket", Kind: Text("a path, or empty for none"), Fixed: true, Common: true,
			Doc: "Path of a Unix socket to listen on, in addition to the TCP ports."},
		{Name: "unixsocketperm", Kind: Octal(), Default: "0", Fixed: true,
			Doc: "Permissions of the Unix socket, in octal. With 0, the process's umask determines the permissions."},
		{Name: "tcp-backlog", Kind: Int(0, maxInt), Default: "511", Fixed: true,
			Doc: "Length of the TCP accept queue, capped by the kernel's somaxconn. Ports that accept TLS always use somaxconn."},
		{Name: "tcp-keepalive", Kind: Int(0, maxInt), Default: "300", Unit: "seconds",
			Doc: "Interval between TCP keepalive probes on idle connections. 0 disables them."},
		{Name: "timeout", Kind: Int(0, maxInt), Default: "0", Unit: "seconds", Common: true,
			Doc: "Idle timeout for client connections. 0 disables it."},
		{Name: "bind-source-addr", Kind: Text("an address"),
			Doc: "Source IP address for outgoing connections (replication and MIGRATE). If empty, the operating system chooses the address."},
		{Name: "socket-mark-id", Kind: Int(0, maxInt64), Default: "0", Fixed: true, NoEffect: "sockets are not marked; write firewall rules that match the port instead"},
		{Name: "max-new-connections-per-cycle", Kind: Int(1, 1000), Default: "10",
			Doc: "Maximum connections that a client port accepts in a row before connected clients are served again."},
		{Name: "max-new-tls-connections-per-cycle", Kind: Int(1, 1000), Default: "1",
			Doc: "Maximum TLS handshakes with clients that compute in a row before other work runs. A higher value lets a busy node accept clients faster, but delays its replies and heartbeats."},
	}
}

// checkBind takes host names as well, as Redis does: they resolve on listening.
func checkBind(words []string) error {
	for _, w := range words {
		host := strings.TrimPrefix(w, "-")
		if host == "" || strings.ContainsAny(host, "/ ,") || strings.Count(host, ":") == 1 {
			return errors.New("Failed to bind to specified addresses.")
		}
	}
	return nil
}

// loopback reports whether a word of bind reaches this machine only.
func loopback(word string) bool {
	host := strings.TrimPrefix(word, "-")
	if strings.EqualFold(host, "localhost") {
		return true
	}
	ip := net.ParseIP(strings.Split(host, "%")[0])
	return ip != nil && ip.IsLoopback()
}
