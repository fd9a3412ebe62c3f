package config

import (
	"fmt"
	"strings"
)

// allowListCautions warns if an allow list restricts clients, but another open port leads to the same data.
func allowListCautions(v view) []string {
	if v.string("port-allow")+v.string("tls-port-allow")+v.string("cluster-port-allow") == "" {
		return nil
	}
	clustered := v.bool("cluster-enabled") || v.string("join") != ""
	var ports, lists []string
	for _, p := range []struct {
		name string
		open bool
	}{
		{"port", v.int("port") != 0},
		{"tls-port", v.int("tls-port") != 0},
		{"cluster-port", clustered && v.int("cluster-port") != 0},
		{"bus-port", clustered},
	} {
		if !p.open || v.string(p.name+"-allow") != "" {
			continue
		}
		ports, lists = append(ports, p.name), append(lists, p.name+"-allow")
		if p.name == "cluster-port" && v.int("cluster-replica-port") != 0 {
			ports = append(ports, "cluster-replica-port")
		}
	}
	if len(ports) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("client addresses are only partly restricted, because no allow list covers %s: also set %s",
		strings.Join(ports, ", "), strings.Join(lists, ", "))}
}
