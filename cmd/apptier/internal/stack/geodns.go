package stack

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"strconv"

	"github.com/cachedserver/cached/cmd/apptier/internal/geodns"
)

// With Options.GeoDNS, each region also has a load balancer of its own, and simulated visitors reach those through DNS.
// The site's first load balancer stays, because it serves /ops and browsers that do not use this DNS server.

const (
	roleFront = "front"
	roleDNS   = "geodns"

	// noRegion is the region of a process that survives the loss of any region.
	noRegion = -1
)

// DNS returns the DNS server, or nil if the site has none.
func (s *Stack) DNS() *Process {
	if list := s.By(roleDNS); len(list) > 0 {
		return list[0]
	}
	return nil
}

// Fronts returns the regions' own load balancers.
func (s *Stack) Fronts() []*Process { return s.By(roleFront) }

// Visitor returns the site's URL and the transport for a simulated visitor who is nearest to a region. Without GeoDNS,
// the region has no effect.
func (s *Stack) Visitor(region int, next http.RoundTripper) (url string, t http.RoundTripper) {
	dns := s.DNS()
	if dns == nil {
		return s.URL(), next
	}
	url = "http://" + net.JoinHostPort(geodns.Name, strconv.Itoa(portOf(s.Front.Addr)))
	return url, &geodns.Transport{Server: dns.Addr, Network: geodns.Network(region), Next: next}
}

// startGeoDNS adds the load balancers of new regions, and the DNS server if it is missing.
func (s *Stack) startGeoDNS(ctx context.Context) error {
	if !s.options.GeoDNS {
		return nil
	}

	site := portOf(s.Front.Addr)
	for region := len(s.Fronts()) + 1; region <= s.Regions(); region++ {
		addr := netip.AddrPortFrom(geodns.Address(region), uint16(site)).String()
		args := []string{"--listen", addr, "--routes", s.routes(), "--region", strconv.Itoa(region)}
		p, err := s.launch(Spec{Role: roleFront, Region: region, Addr: addr, Args: args})
		if err != nil {
			return err
		}

		// The first health check of gdnsd decides immediately, but a recovery takes several.
		if err := s.waitHTTP(ctx, p, "/healthz"); err != nil {
			return err
		}
	}
	if s.DNS() != nil {
		return nil
	}

	port, err := s.FreePort(dnsPort)
	if err != nil {
		return err
	}
	dir := filepath.Join(s.Dir, "gdnsd")
	if err := geodns.Configure(dir, port, site); err != nil {
		return fmt.Errorf("cannot write the configuration of gdnsd: %w", err)
	}
	_, err = s.launch(Spec{Role: roleDNS, Name: roleDNS, Region: noRegion, Addr: local(port), Args: []string{"--dir", dir}})
	return err
}

// Resolve returns the region to which DNS now sends the visitors who are nearest to the given one.
func (s *Stack) Resolve(ctx context.Context, nearest int) (region int, err error) {
	addr, _, err := geodns.Lookup(ctx, s.DNS().Addr, geodns.Network(nearest))
	if err != nil {
		return 0, err
	}
	for region := 1; region <= len(Weights()); region++ {
		if geodns.Address(region) == addr {
			return region, nil
		}
	}
	return 0, fmt.Errorf("DNS returned %s, which is not the address of a region", addr)
}

// waitDNS waits until DNS sends visitors to each region whose load balancer runs.
func (s *Stack) waitDNS(ctx context.Context) error {
	for _, p := range s.Fronts() {
		err := until(ctx, fmt.Sprint("GeoDNS to send visitors to region ", p.Region), func() bool {
			region, _ := s.Resolve(ctx, p.Region)
			return region == p.Region || !p.Running()
		})
		if err != nil {
			return fmt.Errorf("%w; process output:\n%s", err, s.DNS().LogTail())
		}
	}
	return nil
}
