package clustered

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// sendPipeline sends commands, given as words separated by spaces, in one write.
func sendPipeline(t *testing.T, c *peer.Client, commands ...string) {
	t.Helper()
	for _, line := range commands {
		c.Queue(strings.Fields(line)...)
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
}

func readReplies(t *testing.T, c *peer.Client, n int) {
	t.Helper()
	for range n {
		if _, err := c.Read(); err != nil {
			t.Fatal(err)
		}
	}
}

// checkHandOff pipelines SETs and then the hand-off, in which QUEUE stands for a new key. As soon
// as a worker sees the job, it must find the values.
func checkHandOff(t *testing.T, producer, worker *peer.Client, queue, handOff string, awaitJob func()) {
	t.Helper()
	var commands []string
	exists := []string{"EXISTS"}
	for i := range 20 {
		key := fmt.Sprint(queue, ":data:", i)
		commands, exists = append(commands, "SET "+key+" "+strings.Repeat("x", 500)), append(exists, key)
	}
	commands = append(commands, strings.Split(strings.ReplaceAll(handOff, "QUEUE", queue), ";")...)
	sendPipeline(t, producer, commands...)
	awaitJob()
	if n := harness.Must(t, worker, exists...); n != int64(20) {
		t.Errorf("%s: the worker found %v of 20 values", handOff, n)
	}
	readReplies(t, producer, len(commands))
}

func TestHandOffTakesEffectAfterEarlierWrites(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	nodes := testcluster.Run(t, testcluster.Options{Nodes: 3, SpreadLeaders: true})
	if err := nodes.AwaitSettled(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	producer, worker, subscriber := nodes.Node(0).Client(t), nodes.Node(0).Client(t), nodes.Node(0).Client(t)
	harness.Must(t, subscriber, "SUBSCRIBE", "jobs")
	for i, c := range []struct{ handOff, take string }{
		{"LPUSH QUEUE job", "BRPOP QUEUE 30"},
		{"RPUSH QUEUE:other job; RPUSH QUEUE job", "BRPOP QUEUE 30"},
		{"LMOVE {QUEUE}:source QUEUE LEFT LEFT", "BRPOP QUEUE 30"},
		{"ZADD QUEUE 1 job", "BZPOPMIN QUEUE 30"},
		{"XADD QUEUE * job 1", "XREAD BLOCK 30000 STREAMS QUEUE 0"},
		{"MULTI; LPUSH QUEUE job; EXEC", "BRPOP QUEUE 30"},
		{"EVAL redis.call('LPUSH',KEYS[1],1) 1 QUEUE", "BRPOP QUEUE 30"},
		{"PUBLISH jobs job", ""},
	} {
		for round := range 25 {
			queue, receiver := fmt.Sprint("queue:", i, ":", round), subscriber
			if c.take != "" {
				receiver = worker
				sendPipeline(t, worker, strings.ReplaceAll(c.take, "QUEUE", queue))
			}
			harness.Must(t, producer, "LPUSH", "{"+queue+"}:source", "job")
			checkHandOff(t, producer, worker, queue, c.handOff, func() { readReplies(t, receiver, 1) })
		}
	}

	// The pipeline runs in many steps, which continue after the producer has disconnected.
	sendPipeline(t, producer, slices.Repeat([]string{"SET data 1", "LPUSH abandoned job"}, 20)...)
	producer.Close()
	for i := range 20 {
		if job, _ := harness.Must(t, worker, "BRPOP", "abandoned", "30").([]any); len(job) == 0 {
			t.Fatalf("only %d of 20 jobs arrived from a producer that read no replies", i)
		}
	}
}
