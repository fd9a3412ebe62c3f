package config

import (
	"fmt"
	"net/netip"
	"strings"
)

// Networks is a list of addresses and networks.
func Networks() Kind {
	return Words("addresses and networks, such as 10.0.0.0/8 192.168.1.5; empty for all", 0, func(words []string) error {
		for _, w := range words {
			if _, err := network(w); err != nil {
				return fmt.Errorf("%q is neither an IP address nor a network in CIDR notation", w)
			}
		}
		return nil
	})
}

// Networks returns a list of addresses and networks.
func (c *Config) Networks(name string) (list []netip.Prefix) {
	for _, w := range c.Words(name) {
		if p, err := network(w); err == nil { // it was checked when it was set
			list = append(list, p)
		}
	}
	return list
}

func network(word string) (netip.Prefix, error) {
	if strings.Contains(word, "/") {
		p, err := netip.ParsePrefix(word)
		return p.Masked(), err //nolint:wrapcheck // only whether there is one counts
	}
	a, err := netip.ParseAddr(word)
	if err != nil {
		return netip.Prefix{}, err //nolint:wrapcheck // as above
	}
	return a.Unmap().Prefix(a.Unmap().BitLen()) //nolint:wrapcheck // as above
}
