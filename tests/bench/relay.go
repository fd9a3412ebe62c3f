package main

import (
	"os"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

// relayPeer names the relay in the rows of the page.
const relayPeer = "minimal relay"

// relayCommand is the first argument that makes this program a relay.
const relayCommand = "relay"

// threeRelays starts two followers and their leader, which is the last node.
func threeRelays(delay time.Duration) (t target, err error) {
	self, err := os.Executable()
	if err != nil {
		return t, err
	}
	network, err := t.openNetwork(3, delay)
	if err != nil {
		return t, err
	}
	var followers []string
	for i := range 3 {
		s := peer.Subcommand(self, relayCommand)
		if i == 2 {
			s.Args = append(s.Args, "--followers", strings.Join(followers, " "))
		}
		p, err := peer.Start(network.Place(i, s))
		if err != nil {
			t.close()
			return t, err
		}
		t.nodes, followers = append(t.nodes, p), append(followers, p.Addr)
	}
	return t, nil
}
