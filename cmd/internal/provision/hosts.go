package provision

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

var (
	hostName = regexp.MustCompile(`^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+$`)
	// A name whose last label is a number is a mistyped IPv4 address.
	numericEnd = regexp.MustCompile(`(^|\.)[0-9]+$`)
)

// parseHost returns the canonical form of a host name or unicast address. It is safe in paths and configuration files.
func parseHost(text string) (host string, ok bool) {
	host = strings.ToLower(strings.TrimSpace(text))
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Unmap().String(), ip.Zone() == "" && !ip.Unmap().IsUnspecified() && !ip.IsMulticast()
	}
	return host, len(host) <= 253 && hostName.MatchString(host+".") && !numericEnd.MatchString(host)
}

// parseCertName is like parseHost, but also accepts a wildcard. OpenSSL requires two labels after it.
func parseCertName(text string) (name string, ok bool) {
	domain, wildcard := strings.CutPrefix(text, "*.")
	if name, ok = parseHost(domain); !wildcard {
		return name, ok
	}
	return "*." + name, ok && strings.Contains(name, ".") && !numericEnd.MatchString(name)
}

func parseHosts(flag string, list []string, parse func(string) (string, bool)) (hosts []string, err error) {
	for _, text := range list {
		host, ok := parse(text)
		if !ok {
			return nil, fmt.Errorf("%s: %q is not the name or IP address of a host; write it like cache1.example.com or 10.0.0.1, without a port. Only --names accepts a wildcard, such as *.example.com", flag, text)
		}
		if slices.Contains(hosts, host) {
			return nil, fmt.Errorf("%s: %s is listed twice", flag, host)
		}
		hosts = append(hosts, host)
	}
	return hosts, nil
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// bindOf returns the bind setting of a host. A named host listens on all interfaces, because many
// systems resolve their own name to a loopback address.
func bindOf(host string) string {
	if host == "localhost" {
		return "127.0.0.1 -::1"
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return host
	}
	return "* -::*"
}
