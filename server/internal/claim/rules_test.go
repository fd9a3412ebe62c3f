package claim

import (
	"testing"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/reserve"
)

const (
	kib = 1 << 10
	mib = 1 << 20
)

var (
	set  = &command.Command{Name: "SET", Flags: command.Write | command.DenyOOM}
	eval = &command.Command{Name: "EVAL", Group: "scripting"}
)

func TestRulesReturnTheDocumentedSizes(t *testing.T) {
	const maxMemory = 64 * mib // so that at most 16 MiB are evicted for a request
	long := func(cmd *command.Command, inMulti bool, buffered int64) int64 {
		return longBytes(Incoming{Cmd: cmd, Size: 10 * mib, InMulti: inMulti}, reserve.Logged, buffered, maxMemory)
	}

	for _, c := range []struct {
		rule      string
		got, want int64
	}{
		{"a short start is not projected", likelySize(Incoming{Size: kib}, kib, mib, false), kib},
		{"a long start is projected", likelySize(Incoming{Size: kib}, 65*kib, mib, false), mib},
		{"any start is projected under pressure", likelySize(Incoming{Size: kib}, kib, mib, true), mib},
		{"a transaction is large under pressure", likelySize(Incoming{Size: kib, InMulti: true}, kib, kib, true), 128 * kib},

		{"no maxmemory means no request limit", requestLimit(0, mib, true), 0},
		{"a request may take almost half of maxmemory", requestLimit(maxMemory, mib, false), 32*mib - 64*kib},
		{"a request must fit into the clients' memory", requestLimit(maxMemory, mib, true), mib - 64*kib},

		{"a standalone write may replace all keys", largestWrite(mib, 50*mib, maxMemory, false), 51 * mib},
		{"a replicated write needs room for its entry", largestWrite(0, 17*mib, maxMemory, true), 8 * mib},
		{"eviction for a replicated write is limited", largestWrite(0, 51*mib, maxMemory, true), 16 * mib},
		{"free memory is not limited", largestWrite(51*mib, 0, maxMemory, true), 24 * mib},

		{"announcing a length reserves nothing", long(set, false, 0), 0},
		{"a reservation follows the bytes received", long(set, false, mib), 15 * mib},
		{"a write reserves its copies", long(set, false, 4*mib), 16 * mib},
		{"a queued write reserves only itself", long(set, true, 4*mib), 6 * mib},
		{"a script reserves only itself", long(eval, false, 4*mib), 6 * mib},

		{"a small batch reserves nothing", batchBytes(mib, mib, 0, maxMemory, false), 0},
		{"a batch reserves nothing without maxmemory", batchBytes(8*mib, 8*mib, mib, 0, false), 0},
		{"a batch reserves its copies and results", batchBytes(mib, mib, 3*mib, maxMemory, false), 4 * mib},
		{"the copies of a batch are limited", batchBytes(20*mib, 60*mib, 0, maxMemory, false), 36 * mib},
		{"a cluster evicts nothing for a huge batch", batchBytes(20*mib, 40*mib, 0, maxMemory, true), 0},

		{"a script may return its keys", scriptReply(kib, mib, true, false), kib},
		{"a script may return undeclared keys", scriptReply(kib, mib, false, false), mib},
		{"a wrong guess is not repeated", scriptReply(mib, mib, false, true), 0},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %d, want %d", c.rule, c.got, c.want)
		}
	}
}

func TestDeletionIsPackedOnlyIfItsCopiesDisplaceKeys(t *testing.T) {
	for _, c := range []struct {
		size, over int64
		want       bool
	}{{512 * kib, 0, false}, {513 * kib, 0, true}, {mib, -2 * mib, false}, {mib, mib, true}} {
		if got := PacksDeletion(c.size, c.over, 64*mib); got != c.want {
			t.Errorf("PacksDeletion(%d, %d) = %v", c.size, c.over, got)
		}
	}
}

func TestRefusalOfAWriteNamesTheRoom(t *testing.T) {
	const want = "OOM command not allowed when used memory > 'maxmemory'. The write needs 9 bytes, but at most 0 bytes would be free after evicting keys."
	if got := errCannotFit(9, -1).Error(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
