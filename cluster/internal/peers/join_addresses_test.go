package peers

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestAJoinListIsLookedUp(t *testing.T) {
	file := filepath.Join(t.TempDir(), "nodes")
	if err := os.WriteFile(file, []byte("\ufeff10.0.0.1 # the first\r\n\n[::1]:7,10.0.0.2:8\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := LookUp(t.Context(), net.DefaultResolver, []string{"10.0.0.9:5", "::1", "file:" + file, "localhost:3"}, 16380)
	if err != nil {
		t.Error(err)
	}
	for _, want := range []string{"10.0.0.9:5", "[::1]:16379", "10.0.0.1:16379", "10.0.0.1:16380", "[::1]:7", "10.0.0.2:8"} {
		if !slices.Contains(got, want) {
			t.Errorf("no %s in %v", want, got)
		}
	}
	if len(got) < 8 || !strings.HasSuffix(got[len(got)-1], ":3") || net.ParseIP(strings.TrimSuffix(got[7], ":3")) == nil {
		t.Errorf("localhost: %v", got)
	}
	if _, err := LookUp(t.Context(), net.DefaultResolver, []string{"file:" + file + "x"}, 0); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a file that is not there: %v", err)
	}
}

// phoneBook is a DNS of one service and one host.
type phoneBook struct{ host string }

func (b *phoneBook) LookupHost(_ context.Context, host string) ([]string, error) {
	if host != "cached.local" {
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return []string{b.host}, nil
}

func (b *phoneBook) LookupSRV(_ context.Context, service, proto, name string) (string, []*net.SRV, error) {
	if service+proto != "" || name != "_bus._tcp.cached.local" {
		return "", nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	return name, []*net.SRV{{Target: "a.cached.local.", Port: 7001}, {Target: "b.cached.local.", Port: 7002}}, nil
}

// TestJoinAddressesAreResolvedEachTime: in containers a name soon stands for another address.
func TestJoinAddressesAreResolvedEachTime(t *testing.T) {
	dns := &phoneBook{}
	for _, dns.host = range []string{"10.0.0.1", "10.0.0.2"} {
		got, err := LookUp(t.Context(), dns, []string{"_bus._tcp.cached.local", "cached.local:5", "cached.local", "elsewhere"}, DefaultBusPort)
		want := []string{"a.cached.local:7001", "b.cached.local:7002", dns.host + ":5", dns.host + ":16379", "elsewhere:16379"}
		if !slices.Equal(got, want) || err != nil {
			t.Errorf("%q, %v; want %q", got, err, want)
		}
	}
	if got, err := LookUp(t.Context(), dns, []string{"_other._tcp.cached.local"}, 0); len(got) > 0 || err == nil {
		t.Errorf("a service that is not there: %q, %v", got, err)
	}
}
