package cluster

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

func TestChooseAddress(t *testing.T) {
	list := func(text string) (ips []netip.Addr) {
		for _, word := range strings.Fields(text) {
			ips = append(ips, netip.MustParseAddr(word))
		}
		return ips
	}
	for _, tc := range []struct{ name, previous, towardsPeers, machine, want string }{
		{"unchanged", "10.1.0.1", "10.0.0.1", "10.0.0.1 10.1.0.1", "10.1.0.1"},
		{"moved", "10.0.0.9", "", "127.0.0.1 10.0.0.1", "10.0.0.1"},
		{"moved, with two networks", "10.1.0.9", "10.1.0.1", "10.0.0.1 10.1.0.1", "10.1.0.1"},
		{"formerly on loopback", "127.0.0.1", "127.0.0.1", "127.0.0.1 10.0.0.1", "10.0.0.1"},
		{"IPv6", "fd00::9", "", "127.0.0.1 fe80::1 fd00::1", "fd00::1"},
		{"dual stack", "10.0.0.9", "", "fd00::1 10.0.0.1", "10.0.0.1"},
		{"no network", "10.0.0.9", "", "127.0.0.1", "127.0.0.1"},
	} {
		if got := chooseAddress(list(tc.previous)[0], list(tc.towardsPeers), list(tc.machine)); got.String() != tc.want {
			t.Errorf("%s: got %s, want %s", tc.name, got, tc.want)
		}
	}
}

// A node of 0.5.0 gossips the address that its name has on its own machine, and its peers save that address.
func TestAdvertisedNameOverridesGossipedAndSavedAddresses(t *testing.T) {
	virtual(t, func(t *testing.T) {
		a := start(t, Options{Partitions: 1, NodeID: "a"})
		eventually(t, time.Minute, "one node", formed(1, a))
		named := &meta.Node{ID: "b", Incarnation: 1, Lineage: 1, Host: "cache2", BusPort: 16379, Version: protocolVersion}
		if err := a.metadata.proposeMeta(t.Context(), meta.Command{Kind: meta.Join, Node: named}); err != nil {
			t.Fatal(err)
		}
		book := newAddressBook(a.peers)
		book.saved["b"] = "127.0.1.1:16379"
		for incarnation := range uint64(3) {
			book.note("b", toldAddress{incarnation: incarnation, addr: "127.0.1.1:16379", gossiped: true})
			if got := book.lookup("b"); got != "cache2:16379" {
				t.Errorf("incarnation %d is dialed at %s", incarnation, got)
			}
		}
	})
}

// Two of five nodes cannot change the metadata, so it keeps the old address.
func TestNewAddressIsAnnouncedWithoutAMajority(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, Options{Partitions: 1})
		for _, id := range []string{"d", "e"} {
			all = append(all, start(t, Options{Partitions: 1, NodeID: id, Dir: t.TempDir(), Join: []string{all[0].Addr()}}))
		}
		eventually(t, time.Minute, "five voters", func() string {
			for _, n := range all {
				if voters, _ := n.metadata.metaMembers(); len(voters) != 5 {
					return fmt.Sprint(voters)
				}
			}
			return ""
		})
		for _, n := range all[1:] {
			network(t).Crash(n.ID())
			n.Close()
		}
		all[1].opts.Advertise = "192.0.2.2"
		again(t, all[1], all[0])
		eventually(t, time.Minute, "the new address", func() string {
			if b, _ := all[0].Topology().Node("b"); b.Host != "192.0.2.2" {
				return "b is listed at " + b.Host
			}
			return ""
		})
	})
}

// A restarted node applies its old record before it joins again.
func TestRestartedNodeNeverListsItsOldAddress(t *testing.T) {
	virtual(t, func(t *testing.T) {
		a := start(t, Options{NodeID: "a", Dir: t.TempDir(), Partitions: 1, Replicas: 1})
		eventually(t, time.Minute, "the first start", formed(1, a))
		a.Close()
		a.opts.Advertise = "192.0.2.1"
		a = start(t, a.opts)
		a.OnTopology(func(view *Topology) {
			if self, ok := view.Node("a"); ok && self.Host != "192.0.2.1" {
				t.Errorf("the node lists itself at %s", self.Host)
			}
		})
		eventually(t, time.Minute, "the second start", formed(1, a))
	})
}

func TestStatusReportsAWrongAnnouncedAddress(t *testing.T) {
	virtual(t, func(t *testing.T) {
		a := start(t, Options{NodeID: "a", Dir: t.TempDir(), Partitions: 1, Replicas: 1, Advertise: "192.0.2.1"})
		eventually(t, time.Minute, "the note of a single node", func() string {
			if notes := fmt.Sprint(a.Status(t.Context()).Notes); !strings.Contains(notes, "node a announces 192.0.2.1") {
				return "the notes are " + notes
			}
			return ""
		})
		b := start(t, Options{NodeID: "b", Dir: t.TempDir(), Partitions: 1, Replicas: 1, Join: []string{a.Addr()}})
		actual, _, _ := net.SplitHostPort(a.Addr())
		for _, n := range []*peer{a, b} {
			eventually(t, time.Minute, "the status of "+n.ID(), func() string {
				s := n.Status(t.Context())
				if s.State == statusOK || !slices.ContainsFunc(s.Problems, func(p Problem) bool {
					return strings.Contains(p.What, "node a announces the address 192.0.2.1:") && strings.Contains(p.What, actual)
				}) {
					return fmt.Sprint(s.State, s.Problems)
				}
				return ""
			})
		}
	})
}
