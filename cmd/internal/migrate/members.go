package migrate

import (
	"encoding/json"
	"net"
	"slices"
	"strconv"

	"github.com/cachedserver/cached/internal/errcode"
)

// members describes the nodes of a cached cluster. It is empty for any other server.
type members struct {
	Cluster string // id
	Copies  int
	Nodes   []struct {
		ID, Host, State string
		Port            int
		TLSPort         int `json:"tls_port"`
	}
	Asked string // ID of the node that replied

	Partitions int
	Data       struct{ Bytes struct{ Total int64 } } // without the cache
	Cache      struct{ Databases []int }
	Colocation struct{ Rules []string }

	encrypted bool // connections use TLS
}

func (n *node) members(info fields) (m members, err error) {
	if info["cached_version"] == "" {
		return m, nil
	}
	r, err := n.do("NODE", "STATUS")
	if errcode.Is(err, errcode.Standalone) {
		return m, nil
	} else if err != nil {
		return m, err
	}
	if err := json.Unmarshal(r.Str, &m); err != nil {
		return m, err
	}
	m.encrypted = n.encrypted
	return m, nil
}

// addr returns the address at which to connect to a node that announces the given port.
func (m members) addr(host string, port int) string {
	for _, n := range m.Nodes {
		if m.encrypted && n.TLSPort != 0 && n.Host == host && n.Port == port {
			return net.JoinHostPort(host, strconv.Itoa(n.TLSPort))
		}
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

func (m members) addrs() (addrs []string) {
	for _, n := range m.Nodes {
		if n.State == "alive" {
			addrs = append(addrs, m.addr(n.Host, n.Port))
		}
	}
	return addrs
}

// withNew appends the addresses that known does not have yet.
func withNew(known, addrs []string) []string {
	for _, addr := range addrs {
		if !slices.Contains(known, addr) {
			known = append(known, addr)
		}
	}
	return known
}

// total estimates the whole dataset's share of a per-node quantity.
func (m members) total(perNode int64) int64 {
	copies := max(m.Copies, 1)
	return perNode * int64(max(len(m.addrs()), copies)) / int64(copies)
}
