package command

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
)

const elementBytes = 200

// rigWithElements returns a rig with n strings, and a collection of n elements of each type.
func rigWithElements(t *testing.T, n int) (r *rig, names []string) {
	r = newRig(t)
	for i := range n {
		name := fmt.Sprintf("%0*d", elementBytes, i)
		names = append(names, name)
		for _, start := range []string{"SET " + name, "HSET h " + name, "SADD s", "ZADD z 1", "RPUSH l", "XADD x * f", "GEOADD g 1 1"} {
			r.raw(toArgs(append(strings.Fields(start), name)...))
		}
	}
	return r, names
}

// A buffer that grows by appending allocates five times its final size.
func TestLargeRepliesAreNotGrownAndRebuilt(t *testing.T) {
	suite.Long(t)
	lines := strings.Split("HSCAN h 0 COUNT $n;SSCAN s 0 COUNT $n;ZSCAN z 0 COUNT $n;SCAN 0 COUNT $n;KEYS *;MGET $names;"+
		"HGETALL h;HKEYS h;HVALS h;HMGET h $names;HRANDFIELD h $n WITHVALUES;HRANDFIELD h -$n;HGETEX h FIELDS $n $names;"+
		"SMEMBERS s;SRANDMEMBER s $n;SRANDMEMBER s -$n;SINTER s s;SUNION s s;SDIFF s none;"+
		"ZRANGE z 0 -1 WITHSCORES;ZREVRANGE z 0 -1;ZRANGEBYSCORE z 0 2;ZREVRANGEBYSCORE z 2 0;ZRANGEBYLEX z - +;ZREVRANGEBYLEX z + -;"+
		"ZRANDMEMBER z $n;ZUNION 2 z g;ZINTER 2 z g;ZDIFF 2 z none;LRANGE l 0 -1;SORT l ALPHA;SORT l BY nosort GET *;"+
		"XRANGE x - +;XREVRANGE x + -;XREAD STREAMS x 0;GEOSEARCH g FROMLONLAT 1 1 BYRADIUS 1 km;"+
		"LPOP l $n;SPOP s $n;ZPOPMIN z $n;ZMPOP 1 g MAX COUNT $n;HGETDEL h FIELDS $n $names", ";")
	const n = 12_000 // the replies exceed the largest pooled buffer
	for _, maxMemory := range []int64{0, 1 << 30} {
		r, names := rigWithElements(t, n)
		r.ks.SetMaxMemory(maxMemory)
		r.out.SetPooled(true)
		expand := strings.NewReplacer("$names", strings.Join(names, " "), "$n", strconv.Itoa(n))
		for _, line := range lines {
			args := toArgs(strings.Fields(expand.Replace(line))...)
			cmd := r.table.Lookup(args[0])
			var want []byte
			if cmd.Is(Read) {
				r.call.Rand = NewRand(1)
				want = r.raw(args)
				r.out.Release()
				r.execute(args) // fills the pool
			}
			r.out.Release()
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			r.execute(args)
			runtime.ReadMemStats(&after)
			got := r.out.Drain()
			if len(got) < fullPage || want != nil && !bytes.Equal(got, want) {
				t.Fatalf("%s: wrong reply of %d bytes: %.100q", line, len(got), got)
			}
			limit := 0.5
			if cmd.Is(Write) || slices.Contains(copyElements, cmd.Name) {
				limit = 2.5
			}
			if ratio := float64(after.TotalAlloc-before.TotalAlloc) / float64(len(got)); ratio > limit {
				t.Errorf("maxmemory %d: %s allocates %.2f times its reply, want at most %v", maxMemory, line, ratio, limit)
			}
		}
	}
}

// copyElements lists the reads that need a temporary copy of each element, whatever their number.
var copyElements = []string{"SORT", "HMGET", "SINTER", "SUNION", "ZUNION", "ZINTER", "ZDIFF", "GEOSEARCH"}

// execute is like run, but applies the memory budget.
func (r *rig) execute(args [][]byte) {
	c := &r.call
	c.Cmd, c.Args, c.Rand, c.Budget = r.table.Lookup(args[0]), args, NewRand(1), Budget{Node: r.ks}
	if c.DB.Begin(c.Now, true); c.Cmd.HasKeys() {
		c.DB.LockAll()
		defer c.DB.Unlock()
	}
	c.Execute()
	c.Budget = Budget{}
}

func TestCollectionScansLimitTheirPagesAndMissNothing(t *testing.T) {
	r, names := rigWithElements(t, 2000)
	for _, scan := range [][]string{{"HSCAN", "h"}, {"SSCAN", "s"}, {"ZSCAN", "z"}} {
		seen := map[string]bool{}
		for cursor, calls := "0", 0; calls == 0 || cursor != "0"; calls++ {
			raw := r.raw(toArgs(scan[0], scan[1], cursor, "COUNT", "10000"))
			reply, _, err := protocol.DecodeReply(raw)
			if err != nil || len(raw) > fullPage*5/4 || calls > 4 {
				t.Fatalf("%s: reply %d has %d bytes (%v)", scan[0], calls, len(raw), err)
			}
			cursor = string(reply.Elems[0].Str)
			for _, e := range reply.Elems[1].Elems {
				seen[string(e.Str)] = true
			}
		}
		if delete(seen, "1"); len(seen) != len(names) { // without the score
			t.Errorf("%s returned %d of %d elements", scan[0], len(seen), len(names))
		}
	}
}
