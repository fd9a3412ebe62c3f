package config

import (
	"fmt"
	"strings"
	"unicode"
)

func sentinelNeeds(v view) (faults Faults) {
	if name := v.string("sentinel-master-name"); name == "" || strings.ContainsFunc(name, unicode.IsSpace) {
		faults = append(faults, v.fault("sentinel-master-name", "must be a single word", "use the master name that your Sentinel clients are configured with, such as mymaster"))
	}
	if v.int("sentinel-port") != 0 && v.basePort() == 0 {
		faults = append(faults, v.fault("sentinel-port", "Sentinel clients need a TCP port for their commands, but port and tls-port are both disabled", "set port or tls-port, or set sentinel-port 0"))
	}
	return faults
}

// sentinelCautions warns of a Sentinel port that other machines can use without credentials.
func sentinelCautions(v view) []string {
	certs := v.int("port") == 0 && v.string("tls-auth-clients") == "yes"
	if v.int("sentinel-port") == 0 || certs || v.string("sentinel-password") != "" || v.string("sentinel-port-allow") != "" {
		return nil
	}
	for _, word := range v.value("bind").Words() {
		if !loopback(word) {
			return []string{fmt.Sprintf("anyone who can reach this node (bound to %s) can list node addresses on sentinel-port %d. To restrict access, set sentinel-password or sentinel-port-allow",
				strings.TrimPrefix(word, "-"), v.int("sentinel-port"))}
		}
	}
	return nil
}
