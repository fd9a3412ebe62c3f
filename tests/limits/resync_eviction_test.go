package limits

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// Evicting a key that the snapshot has not sent yet frees no memory, so it must not cause further evictions.
func TestResyncOfAFullClusterKeepsItsKeys(t *testing.T) {
	suite.Long(t)
	c := testcluster.Run(t, testcluster.Options{Nodes: 3, Args: []string{"--partitions", "auto", "--maxmemory", "128mb"}})
	if err := c.AwaitHealthy(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	client, value, written := c.Node(0).Client(t), strings.Repeat("v", 50_000), 0
	write := func() (keys int64) {
		written++
		harness.Must(t, client, "SET", fmt.Sprint("key:", written), value)
		return harness.Must(t, client, "DBSIZE").(int64)
	}
	var full int64
	for range 2600 {
		full = write()
	}
	restarted := make(chan error, 1)
	go func() { restarted <- c.Node(2).Restart() }()
	least := full
	for ; len(restarted) == 0; time.Sleep(5 * time.Millisecond) {
		least = min(least, write())
	}
	if err := <-restarted; err != nil {
		t.Fatal(err)
	}
	t.Logf("%d of %d keys remained", least, full)
	if least < full-full/8 {
		t.Error("more than an eighth of the keys was evicted")
	}
}
