package geodns

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const lookupTimeout = time.Second

// Lookup asks the DNS server at host:port for the site's address, on behalf of a visitor in the given network.
func Lookup(ctx context.Context, server string, network netip.Prefix) (addr netip.Addr, ttl time.Duration, err error) {
	query := new(dns.Msg).SetQuestion(dns.Fqdn(Name), dns.TypeA).SetEdns0(dns.MinMsgSize, false)
	query.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{
		Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: uint8(network.Bits()), Address: network.Addr().AsSlice(),
	}}

	reply, _, err := (&dns.Client{Timeout: lookupTimeout}).ExchangeContext(ctx, query, server)
	if err != nil {
		return addr, 0, fmt.Errorf("cannot resolve %s: %w", Name, err)
	}
	for _, record := range reply.Answer {
		if a, ok := record.(*dns.A); ok {
			addr, _ = netip.AddrFromSlice(a.A)
			return addr.Unmap(), time.Duration(a.Hdr.Ttl) * time.Second, nil
		}
	}
	return addr, 0, fmt.Errorf("cannot resolve %s: the reply has no address (%s)", Name, dns.RcodeToString[reply.Rcode])
}

// Transport sends requests to the address that the DNS server returns for a network. Like a browser, it keeps that
// address for its TTL, even if requests fail.
type Transport struct {
	Server  string // host:port
	Network netip.Prefix
	Next    http.RoundTripper

	mu      sync.Mutex // guards the fields below
	addr    netip.Addr
	expires time.Time
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	addr, err := t.resolve(r.Context())
	if err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}

	// With the address in the URL, Next does not reuse a connection to the previous region.
	r = r.Clone(r.Context())
	r.Host, r.URL.Host = r.URL.Host, net.JoinHostPort(addr.String(), r.URL.Port())
	return t.Next.RoundTrip(r)
}

func (t *Transport) resolve(ctx context.Context) (netip.Addr, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if time.Now().After(t.expires) {
		addr, ttl, err := Lookup(ctx, t.Server, t.Network)
		if err != nil {
			return addr, err
		}
		t.addr, t.expires = addr, time.Now().Add(ttl)
	}
	return t.addr, nil
}
