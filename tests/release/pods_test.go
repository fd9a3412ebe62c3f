package release

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestPodsKeepTheirKeysAtOtherAddresses has three nodes with the chart's command line form a
// cluster, in memory, and starts each again at another address, as a rolling update does.
// The update also changes the password.
func TestPodsKeepTheirKeysAtOtherAddresses(t *testing.T) {
	suite.Root(t)
	var addresses []string
	for i := range 6 {
		addresses = append(addresses, fmt.Sprint("192.0.2.", i+1))
	}
	if suite.RunsOnNetwork(t, addresses...) {
		return
	}
	rendered := renderChart(t, "{auth: {password: secret}, settings: {maxmemory: 64mb}}")
	names := filepath.Join(t.TempDir(), "nodes") // what the headless service is in Kubernetes
	c := testcluster.Prepare(t, testcluster.Options{Nodes: 3, Password: "secret", Setup: func(n *testcluster.Node) error {
		n.ID = fmt.Sprint("cached-", n.Index)
		n.SetEndpoint(testcluster.DerivedEndpoint(addresses[n.Index], 6379))
		n.Wrap = func([]string) []string {
			return rendered.command(n, "file:"+names)
		}
		return nil
	}})
	noError := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	publish := func() {
		var all []string
		for _, n := range c.Nodes() {
			all = append(all, n.Endpoint().Host)
		}
		noError(os.WriteFile(names, []byte(strings.Join(all, "\n")), 0o644))
	}
	publish()
	for _, n := range c.Nodes() {
		noError(n.Start())
	}
	for _, n := range c.Nodes() { // Kubernetes waits for the readiness probe only
		noError(n.AwaitReady(testcluster.Timeout))
	}
	const keys = 300
	for i := range keys {
		_, err := c.Node(i%3).Do("SET", peer.Keys20(i), "v")
		noError(err)
	}
	rendered = renderChart(t, "{auth: {password: changed}, settings: {maxmemory: 64mb}}")
	c.SetPassword("changed")
	for i, n := range c.Nodes() {
		noError(n.Stop(testcluster.Timeout))
		n.SetEndpoint(testcluster.DerivedEndpoint(addresses[3+i], 6379))
		publish()
		noError(n.Restart())
	}
	for i := range keys {
		if got, err := c.Node(i%3).Do("GET", peer.Keys20(i)); err != nil || got != "v" {
			t.Fatalf("key %d is %v after the update: %v", i, got, err)
		}
	}
}
