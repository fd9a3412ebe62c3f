package limits

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestLargeRequestsOnAFullClusterEvictOnlyWhatTheyNeed(t *testing.T) {
	suite.Long(t)
	for _, partitions := range []string{"auto", "16"} {
		t.Run(partitions, func(t *testing.T) { clearFullCluster(t, partitions) })
	}
}

func clearFullCluster(t *testing.T, partitions string) {
	const maxMemory = 128 << 20
	nodes := testcluster.Run(t, testcluster.Options{Nodes: 3, Args: []string{"--partitions", partitions, "--maxmemory", fmt.Sprint(maxMemory)}})
	if err := nodes.AwaitSettled(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	cache := &fullCache{t: t, client: nodes.Node(1).Client(t)}
	cache.expect("OK", "PREFIX", "SET", "site:", "POLICY", "noeviction")
	names := make([]string, 25_000)
	for i := range names {
		names[i] = fmt.Sprintf("site:%0300d", i)
	}
	names[0], names[len(names)-1] = "site:{pair}first", "site:{pair}last"
	var fillers int64
	load := func() {
		for chunk := range slices.Chunk(names, 500) {
			cache.expect("OK", strings.Fields("MSET "+strings.Join(chunk, " v ")+" v")...)
		}
		cache.fill()
		fillers = cache.size() - int64(len(names))
	}
	checkEvicted := func(step string) {
		t.Helper()
		left := cache.stableSize()
		evicted := (fillers - left) * fillerBytes
		if t.Logf("%s evicted %d bytes", step, evicted); left > fillers || evicted > maxMemory/8 {
			t.Errorf("after %s, there are %d keys; want the %d other keys, less an eighth of maxmemory at most", step, left, fillers)
		}
	}
	expectError := func(code string, args ...string) {
		t.Helper()
		if reply, err := cache.client.Do(args...); err == nil || !strings.HasPrefix(err.Error(), code) {
			t.Fatalf("%s = %v, %v; want %s", args[0], reply, err, code)
		}
	}

	load()
	cache.expect(fmt.Sprint(len(names)), "EVAL", harness.FlushGroupScript, "0", "site:*")
	checkEvicted("the script")

	load()
	expectError("OOM", append([]string{"RPUSH", "list"}, slices.Repeat([]string{strings.Repeat("x", 10_000)}, 3800)...)...)
	cache.expect("OK", "ACL", "SETUSER", "site", "on", ">secret", "~site:*", "+@all")
	cache.expect("OK", "AUTH", "site", "secret")
	expectError("NOPERM", append([]string{"RPUSH", "list"}, slices.Repeat([]string{strings.Repeat("x", 10_000)}, 2000)...)...)
	del := append([]string{"DEL", "site:absent", names[1]}, names...)
	expectError("NOPERM", append(del, "forbidden")...)
	torn := watchPair(&fullCache{t: t, client: nodes.Node(2).Client(t)}, names[0], names[len(names)-1])
	cache.expect(fmt.Sprint(len(names)), del...)
	if torn() {
		t.Error("a reader saw a part of the DEL")
	}
	cache.client = nodes.Node(1).Client(t)
	checkEvicted("a refused RPUSH and DEL")
	if err := nodes.VerifyReplicas(testcluster.Timeout); err != nil {
		t.Error(err)
	}

	if partitions != "auto" {
		cache.expect("OK", "CONFIG", "SET", "strict-keys", "")
		load()
		cache.client = nodes.Node(1).Client(t)
		cache.expect(fmt.Sprint(len(names)), append([]string{"UNLINK"}, names...)...)
		checkEvicted("UNLINK without strict keys")
		return
	}
	cache.fill()
	cache.expect("OK", "SET", "site:quarter", strings.Repeat("x", maxMemory/4))
	cache.expect(fmt.Sprint(maxMemory/4), "STRLEN", "site:quarter")
}

// watchPair reads two keys until its result is called, which reports whether only one of them ever existed.
func watchPair(reader *fullCache, a, b string) (torn func() bool) {
	ctx, stop := context.WithCancel(reader.t.Context())
	result := make(chan bool, 1)
	go func() {
		defer close(result)
		for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
			if reply, err := reader.client.Do("EXISTS", a, b); err == nil && fmt.Sprint(reply) == "1" {
				result <- true
				return
			}
		}
	}()
	return func() bool {
		stop()
		return <-result
	}
}
