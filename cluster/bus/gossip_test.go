package bus_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"math/big"
	"net"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/hashicorp/memberlist"
)

func gossiper(t *testing.T, b *bus.Bus) *memberlist.Memberlist {
	t.Helper()
	host, port, err := net.SplitHostPort(b.Addr())
	if err != nil {
		t.Fatal(err)
	}
	conf := memberlist.DefaultLANConfig()
	conf.Name = b.Self()
	conf.Transport = b.Gossip()
	conf.AdvertiseAddr = host
	conf.AdvertisePort, _ = strconv.Atoi(port)
	conf.BindPort = conf.AdvertisePort
	conf.Logger = log.New(io.Discard, "", 0)
	conf.PushPullInterval = time.Second
	m, err := memberlist.Create(conf)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// gossips joins three lists, looks that all see all, and that a death is seen.
func gossips(t *testing.T, open func(bus.Options) (*bus.Bus, error), crash func(*bus.Bus)) {
	var buses []*bus.Bus
	var lists []*memberlist.Memberlist
	for i := range 3 {
		b, err := open(bus.Options{Self: fmt.Sprintf("n%d", i), Listen: "127.0.0.1:0", ClusterName: "test", ClusterID: "id"})
		if err != nil {
			t.Fatal(err)
		}
		buses = append(buses, b)
		lists = append(lists, gossiper(t, b))
		if _, err := lists[i].Join([]string{buses[0].Addr()}); err != nil {
			t.Fatal(err)
		}
	}
	alive := func(i, n int) bool {
		for range 3000 {
			if lists[i].NumMembers() == n {
				return true
			}
			time.Sleep(10 * time.Millisecond)
		}
		return false
	}
	for i := range lists {
		if !alive(i, 3) {
			t.Errorf("n%d sees %d members", i, lists[i].NumMembers())
		}
	}
	// Members are told of on streams; packets follow at the gossip's own pace.
	for i, b := range buses {
		for try := 0; b.Stats().PacketsIn == 0 || b.Stats().PacketsOut == 0; try++ {
			if try == 3000 {
				t.Fatalf("n%d: no packets: %+v", i, b.Stats())
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	if crash != nil {
		crash(buses[2])
		if !alive(0, 2) {
			t.Errorf("the death is not seen: %d members", lists[0].NumMembers())
		}
	}
	for i := range lists {
		lists[i].Shutdown() //nolint:errcheck // never fails with this transport
		buses[i].Close()
	}
}

func TestGossipOverSockets(t *testing.T) { gossips(t, realOpen, nil) }

// TestGossipOverTLS has nothing go by datagrams.
func TestGossipOverTLS(t *testing.T) {
	conf := papers(t)
	var all sync.Map
	open := func(o bus.Options) (*bus.Bus, error) {
		o.TLS = conf
		b, err := realOpen(o)
		if err != nil {
			return nil, err
		}
		all.Store(b.Self(), b.Addr())
		b.SetResolver(func(id bus.NodeID) string {
			addr, _ := all.Load(id)
			text, _ := addr.(string)
			return text
		})
		return b, nil
	}
	gossips(t, open, nil)
}

func TestWithTLSDatagramsAreRefused(t *testing.T) {
	b, err := realOpen(bus.Options{Self: "a", Listen: "127.0.0.1:0", ClusterName: "test", ClusterID: "id", TLS: papers(t)})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	plain, err := realOpen(bus.Options{Self: "p", Listen: "127.0.0.1:0", ClusterName: "test", ClusterID: "id"})
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Close()
	for end := time.Now().Add(time.Minute); b.Stats().Refused == 0; time.Sleep(10 * time.Millisecond) {
		if _, err := plain.Gossip().WriteToAddress([]byte("x"), memberlist.Address{Addr: b.Addr(), Name: "a"}); err != nil || time.Now().After(end) {
			t.Fatalf("no datagram was refused: %v", err)
		}
	}
	if n := b.Stats().PacketsIn; n != 0 {
		t.Errorf("%d datagrams were taken in", n)
	}
}

func TestGossipInVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := sim.New(sim.Options{Seed: 3, MinDelay: time.Millisecond, MaxDelay: 5 * time.Millisecond, Loss: 0.02})
		gossips(t, net.Open, func(b *bus.Bus) { net.Crash(b.Self()) })
		time.Sleep(time.Minute) // memberlist's probes end by themselves
	})
}

// papers makes an authority and a certificate of it.
func papers(t *testing.T) *tls.Config {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	form := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
	der, err := x509.CreateCertificate(rand.Reader, form, form, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	cert, _ := x509.ParseCertificate(der)
	pool := x509.NewCertPool()
	pool.AddCert(cert)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		RootCAs: pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert}
}

func TestMutualTLS(t *testing.T) {
	ours, theirs := papers(t), papers(t)
	open := func(name string, conf *tls.Config) *bus.Bus {
		b, err := bus.Open(bus.Options{Self: name, Listen: "127.0.0.1:0", ClusterName: "test", ClusterID: "id", TLS: conf})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { b.Close() })
		b.Handle(1, func(r bus.Request) { r.Reply(r.Body) })
		return b
	}
	a, b, foreign, plain := open("a", ours), open("b", ours), open("f", theirs), open("p", nil)
	for _, x := range []*bus.Bus{a, foreign, plain} {
		x.SetResolver(func(bus.NodeID) string { return b.Addr() })
	}
	body := make([]byte, 3<<20)
	if got, err := a.Call(t.Context(), "b", 1, body); err != nil || len(got) != len(body) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	for _, x := range []*bus.Bus{foreign, plain} {
		if _, err := x.Call(t.Context(), "b", 1, body); !errors.Is(err, bus.ErrUnsent) {
			t.Errorf("%s: %v", x.Self(), err)
		}
	}
}
