package limits

import (
	"errors"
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
	cases := []resyncCase{
		{name: "slow transfer", valueSize: 50_000, fillRate: "2mb"},
		{name: "large values", valueSize: 1_000_000, fillRate: "2mb"},
		{name: "stalling receiver", valueSize: 50_000, fillRate: "10mb", stalls: 5},
	}
	for _, rc := range cases[:suite.Nightly(1, len(cases))] {
		t.Run(rc.name, rc.run)
	}
}

type resyncCase struct {
	name      string
	valueSize int
	fillRate  string // at first; the resync then finishes at full speed
	stalls    int
}

func (rc resyncCase) run(t *testing.T) {
	c := testcluster.Run(t, testcluster.Options{Nodes: 3, Args: []string{"--partitions", "auto", "--maxmemory", "128mb", "--fill-rate", rc.fillRate}})
	if err := c.AwaitHealthy(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	client, value, written := c.Node(0).Client(t), strings.Repeat("v", rc.valueSize), 0
	write := func() (keys int64) {
		written++
		harness.Must(t, client, "SET", fmt.Sprint("key:", written), value)
		return harness.Must(t, client, "DBSIZE").(int64)
	}
	var full int64
	for range 130_000_000 / rc.valueSize {
		full = write()
	}
	restarted := make(chan error, 1)
	go func() { restarted <- rc.restart(c) }()
	least, interval := full, time.Duration(rc.valueSize)*time.Second/10_000_000 // at most 10 MB per second
	for ; len(restarted) == 0; time.Sleep(interval) {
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

// restart restarts the last node, hinders its resync for a while, and waits until it is ready.
func (rc resyncCase) restart(c *testcluster.Cluster) error {
	n := c.Node(2)
	if err := errors.Join(n.Stop(testcluster.Timeout), n.Start()); err != nil {
		return err
	}
	for range rc.stalls {
		time.Sleep(2500 * time.Millisecond)
		err := n.Pause()
		time.Sleep(3500 * time.Millisecond)
		if err = errors.Join(err, n.Resume()); err != nil {
			return err
		}
	}
	time.Sleep(10 * time.Second)
	if _, err := c.Node(0).Do("CONFIG", "SET", "fill-rate", "0"); err != nil {
		return err
	}
	return n.AwaitReady(testcluster.Timeout)
}
