package shard_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/verify"
)

// verified compares all partitions, asked of one node, and fails where one is not the
// same everywhere.
func (f *fake) verified(t *testing.T, i int) {
	t.Helper()
	for _, v := range f.nodes[i].log.VerifyAll(t.Context()) {
		if v.State != verify.Same || len(v.Replicas) != len(f.nodes) {
			t.Errorf("partition %d: %+v", v.Partition, v)
		}
	}
}

// alone runs a call on one node's keyspace behind the log's back.
func (n *node) alone(t testing.TB, words ...string) {
	t.Helper()
	var out protocol.Writer
	c := engine.Call{Call: command.Call{DB: n.ks.View(), Out: &out, Now: time.Now().UnixMilli(), Settings: settings, Rand: command.NewRand(1)}}
	for _, w := range words {
		c.Args = append(c.Args, []byte(w))
	}
	cmd, err := table.Resolve(c.Args)
	if err != nil {
		t.Fatal(err)
	}
	c.Cmd = cmd
	c.DB.LockAll()
	defer c.DB.Unlock()
	n.engine.Replay(&c)
}

func TestADifferingReplicaIsRebuilt(t *testing.T) {
	f := newFake(t, 3, 0)
	c := f.client(0)
	for _, line := range []string{"SET a 1", "HSET h f v", "RPUSH l 1 2", "SADD s x y z", "ZADD z 1 m", "XADD x 1-1 f v", "SET gone v PX 1"} {
		c.do(line)
	}
	time.Sleep(2 * time.Millisecond)
	f.verified(t, 1)
	for i, wrong := range []string{"SET a 2", "HSET h f w", "RPUSH l 3", "SREM s x", "ZADD z 2 m", "XDEL x 1-1", "PEXPIRE a 99999", "SET more 1"} {
		words := strings.Fields(wrong)
		p := int(protocol.Slot([]byte(words[1]))) * parts / 16384
		odd := f.nodes[i%3]
		odd.alone(t, words...)
		before := odd.broken.Load()
		v := f.nodes[(i+1)%3].log.VerifyAll(t.Context())[p]
		if v.State != verify.Differs || v.Replicas[i%3].State != verify.Differs || !v.Replicas[i%3].Anew || v.Replicas[i%3].What == "" {
			t.Fatalf("%s on %s alone: %+v", wrong, odd.id, v)
		}
		eventually(t, wrong+": is broken", func() bool { return odd.broken.Load() == before+1 })
		f.heal(t, p, i%3)
		f.verified(t, 2)
	}
	var found uint64
	for _, n := range f.nodes {
		found += n.log.Divergences()
	}
	if found != 8 {
		t.Errorf("%d divergences counted", found)
	}
}

// heal gives a node whose replica of p is broken its state from another node.
func (f *fake) heal(t *testing.T, p, to int) {
	t.Helper()
	f.move(p, (to+1)%3)
	f.refill(t, p, to)
}

func TestNoReplicaIsRebuiltWithoutAMajority(t *testing.T) {
	f := newFake(t, 3, 0)
	f.client(0).do("SET a 1")
	p := int(protocol.Slot([]byte("a"))) * parts / 16384
	f.verified(t, 0) // all have it
	for i := range 2 {
		f.nodes[i].alone(t, "SET", "a", fmt.Sprint("other", i))
	}
	v := f.nodes[0].log.VerifyAll(t.Context())[p]
	if v.State != verify.Differs {
		t.Errorf("%+v", v)
	}
	for _, r := range v.Replicas {
		if r.Anew {
			t.Errorf("%s is rebuilt", r.Node)
		}
	}
}

func TestVerifyTellsWhenNotAllAnswer(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	f := newFake(t, 3, 0)
	f.client(0).do("SET a 1")
	p := int(protocol.Slot([]byte("a"))) * parts / 16384
	odd := (f.leads[p] + 1) % 3
	sn, err := f.nodes[odd].log.Snapshot(p) // it is being copied
	if err != nil {
		t.Fatal(err)
	}
	defer sn.Close()
	v := f.nodes[0].log.VerifyAll(t.Context())[p]
	if v.State != verify.Unfinished || v.Replicas[odd].State != "busy" {
		t.Errorf("%+v", v)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, v := range f.nodes[0].log.VerifyAll(ctx) {
		if v.State == verify.Differs {
			t.Errorf("%+v", v)
		}
	}
}

func TestVerifyWhileOthersWrite(t *testing.T) {
	f := newFake(t, 3, 0)
	r := rand.New(rand.NewPCG(1, 2))
	stop := make(chan struct{})
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
				f.client(i % 3).do(history(r))
			}
		}
	})
	for i := range 5 {
		f.verified(t, i%3)
	}
	close(stop)
	writer.Wait()
}

// eventually waits for what must come.
func eventually(t *testing.T, what string, there func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !there(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("not within 20 s: ", what)
		}
	}
}
