package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

// fastFullSync are the settings with which Redis fills a replica at once, and without a file. The values are
// one repeated byte, which it would compress to nothing.
var fastFullSync = []string{"--repl-diskless-sync", "yes", "--repl-diskless-sync-delay", "0", "--repl-diskless-load", "on-empty-db",
	"--rdbcompression", "no", "--client-output-buffer-limit", "replica 0 0 0"}

// joinRedis has a third replica join a primary that holds so many keys.
func (b *bench) joinRedis(keys int, rate float64) (run joinRun, err error) {
	t, err := b.primary(0, fastFullSync...)
	if err != nil {
		return run, err
	}
	defer func() { t.close() }()
	primary := target{nodes: t.nodes[:1]}
	if err := fill(primary, keys); err != nil {
		return run, err
	}
	if err := awaitTwoReplicas(t.nodes[0]); err != nil {
		return run, err
	}
	return underLoad(primary, rate, func() (m moved, err error) {
		start := time.Now()
		replica, err := peer.Start(b.redis.spec(fastFullSync...))
		if err != nil {
			return m, err
		}
		t.closeWith(replica.Kill)
		m.begun = time.Since(start)
		err = fullSync(replica, t.nodes[0], keys)
		m.done, m.dataset = time.Since(start), int64(keys)*int64(len(joinKey(0))+joinValue)
		return m, err
	})
}

// awaitTwoReplicas waits until both have all that was written so far.
func awaitTwoReplicas(primary *peer.Process) error {
	c, err := peer.Dial(primary.Addr)
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.Do("SET", "filled", "yes"); err != nil { // WAIT is for the connection's own writes
		return err
	}
	for start := time.Now(); time.Since(start) < joinLimit; {
		if n, err := c.Int("WAIT", "2", "1000"); err != nil || n == 2 {
			return err
		}
	}
	return fmt.Errorf("after %s the replicas have not all keys", joinLimit)
}

// fullSync makes a server the replica of another, and waits until it has loaded so many keys.
func fullSync(replica, primary *peer.Process, keys int) error {
	c, err := peer.Dial(replica.Addr)
	if err != nil {
		return err
	}
	defer c.Close()
	host, port, _ := strings.Cut(primary.Addr, ":")
	if _, err := c.Do("REPLICAOF", host, port); err != nil {
		return err
	}
	for start := time.Now(); time.Since(start) < joinLimit; time.Sleep(50 * time.Millisecond) {
		info, err := c.Info("replication")
		if err != nil {
			return err
		}
		if info["master_link_status"] != "up" {
			continue
		}
		n, err := c.Int("DBSIZE")
		if err == nil && n < int64(keys) {
			err = fmt.Errorf("the replica has %d of %d keys", n, keys)
		}
		return err
	}
	return fmt.Errorf("after %s the replica has not loaded the keys", joinLimit)
}
