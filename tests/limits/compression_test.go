package limits

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// The pages take 1.25 times compressedMemory, and almost nothing when they are compressed.
const (
	compressedMemory = 64 << 20
	pageCount        = 5000
	pagesPerBatch    = 1000
	pagesInFlight    = 50
)

func page(i int) string { return strings.Repeat(fmt.Sprintf("<p>%09d</p>", i), 1024) }

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// awaitCompressed waits until every node holds the given number of compressed values.
func awaitCompressed(t *testing.T, c *testcluster.Cluster, values int) {
	t.Helper()
	noError(t, c.Await("compression", testcluster.Timeout, func(n *testcluster.Node) error {
		info, err := n.Do("INFO", "memory")
		if err == nil && !strings.Contains(harness.Text(info), fmt.Sprintf("cached_compression_values:%d\r", values)) {
			return fmt.Errorf("want %d compressed values:\n%s", values, harness.Text(info))
		}
		return err
	}))
}

// storePages turns compression on and writes the pages, no faster than the nodes compress them.
func storePages(t *testing.T, c *testcluster.Cluster, command string) {
	client := c.Node(0).Client(t)
	harness.Must(t, client, "CONFIG", "SET", "value-compression", "yes")
	for i := range pageCount {
		if client.Queue(command, peer.Keys20(i), page(i)); (i+1)%pagesInFlight == 0 {
			noError(t, client.Flush())
			for range pagesInFlight {
				_, err := client.Read()
				noError(t, err)
			}
		}
		if (i+1)%pagesPerBatch == 0 {
			awaitCompressed(t, c, i+1)
		}
	}
}

func expectPages(t *testing.T, n *testcluster.Node) {
	t.Helper()
	client := harness.AwaitLoaded(t, n.Client(t))
	if keys, err := client.Int("DBSIZE"); err != nil || keys != pageCount {
		t.Fatalf("%d of %d keys remain, %v", keys, pageCount, err)
	}
	if harness.Text(harness.Must(t, client, "GET", peer.Keys20(7))) != page(7) {
		t.Error("a value has changed")
	}
	if peak, err := n.Process().PeakRSS(); err != nil || peak > compressedMemory+overhead {
		t.Errorf("RSS peaked at %.1f MiB, %v", mib(peak), err)
	}
}

func TestRestartedClusterNodeKeepsCompressedData(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, testcluster.Options{Nodes: 3, Mode: testcluster.Bootstrap, Args: []string{"--maxmemory", strconv.Itoa(compressedMemory)}})
	storePages(t, c, "SET")
	c.Node(1).Kill()
	noError(t, c.Node(1).Start())
	noError(t, c.AwaitHealthy(testcluster.Timeout))
	expectPages(t, c.Node(1))
	noError(t, c.VerifyReplicas(testcluster.Timeout))
}

func TestRestartedStandaloneNodeKeepsCompressedData(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, testcluster.Options{Nodes: 1, Mode: testcluster.Standalone, Args: []string{
		"--maxmemory", strconv.Itoa(compressedMemory), "--value-compression", "yes", "--enable-debug-command", "yes",
		"--appendonly", "yes", "--appendfsync", "no", "--auto-aof-rewrite-percentage", "0",
	}})
	storePages(t, c, "APPEND")
	noError(t, c.Node(0).Restart())
	expectPages(t, c.Node(0))
	harness.Must(t, c.Node(0).Client(t), "DEBUG", "RELOAD")
	expectPages(t, c.Node(0))
}
