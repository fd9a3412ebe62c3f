package debugcmd

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/internal/persistence"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/store"
)

// digest replies with forty hex digits, as Redis does. They are all zero if there are no keys.
func (h Handler) digest(c *engine.Call) {
	d := rdb.Digest{Now: store.ExpiryCutoff(h.Keyspace.Version(), c.Now)}
	if err := h.eachRecord(d.Add); err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.Simple(digestText(&d))
}

// digestValue scans a snapshot of all keys, so that the values are from one point in time.
func (h Handler) digestValue(c *engine.Call) {
	of := map[string]*rdb.Digest{}
	for _, key := range c.Args[2:] {
		of[string(key)] = &rdb.Digest{Now: store.ExpiryCutoff(h.Keyspace.Version(), c.Now)}
	}
	db := h.Conn.DB()
	err := h.eachRecord(func(r *store.Record) {
		if d := of[string(r.Key)]; d != nil && r.DB == db {
			d.AddValue(r)
		}
	})
	if err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.Array(len(c.Args) - 2)
	for _, key := range c.Args[2:] {
		c.Out.BulkString(digestText(of[string(key)]))
	}
}

func digestText(d *rdb.Digest) string { return fmt.Sprintf("%024x%016x", d.Keys, d.Sum) }

// catchUpTimeout limits the wait for replicas on this node to catch up with their leaders.
const catchUpTimeout = 2 * time.Second

// eachRecord visits a snapshot of all keys.
func (h Handler) eachRecord(see func(*store.Record)) error {
	if h.Shards != nil {
		h.Shards.CatchUp(catchUpTimeout)
	}
	sn, err := h.Keyspace.Snapshot()
	if err != nil {
		return persistence.ErrSaving
	}
	defer sn.Close()
	for {
		r, err := sn.Next()
		if err != nil {
			return persistence.ErrSaveFailed
		}
		if r == nil {
			return nil
		}
		see(r)
	}
}

func (h Handler) replyError(c *engine.Call) {
	text := strings.NewReplacer("\r", " ", "\n", " ").Replace(string(c.Args[2]))
	c.Out.Raw([]byte("-" + text + "\x0d\x0a"))
}

func (h Handler) log(c *engine.Call) {
	h.Logger.Warn("DEBUG LOG: " + string(c.Args[2]))
	c.Out.OK()
}

func (h Handler) pauseCron(c *engine.Call) {
	h.Switches.PauseCron(string(c.Args[2]) != "0")
	c.Out.OK()
}

func (h Handler) leak(c *engine.Call) {
	megabytes, err := strconv.ParseUint(string(c.Args[2]), 10, 32)
	if err != nil || int64(megabytes<<20) > h.Keyspace.MaxMemory() {
		c.Out.Error(errLeakSize)
		return
	}
	leaked := bytes.Repeat([]byte{1}, int(megabytes<<20))
	h.Leak.Store(&leaked)
	c.Out.OK()
}

func (h Handler) activeExpire(c *engine.Call) {
	h.Switches.PauseExpiry(string(c.Args[2]) == "0")
	c.Out.OK()
}

func (h Handler) openScripts(c *engine.Call) {
	h.Switches.OpenScripts(string(c.Args[2]) != "0")
	c.Out.OK()
}

func (h Handler) replicate(c *engine.Call) {
	h.Replicas.Tell(c.Args[2:]...)
	c.Out.OK()
}

// sleep runs on a worker, so other clients are served meanwhile, unlike in Redis.
func (h Handler) sleep(c *engine.Call) {
	seconds, err := strconv.ParseFloat(string(c.Args[2]), 64)
	if err != nil || seconds < 0 {
		seconds = 0
	}
	select {
	case <-time.After(time.Duration(seconds * float64(time.Second))):
	case <-h.Closing:
	}
	c.Out.OK()
}

func object(c *command.Call) {
	v, ok := c.DB.Peek(c.Args[2])
	if !ok {
		c.Out.Error(protocol.ErrNoSuchKey)
		return
	}
	idle := v.Idle(c.Now)
	c.Out.Simple(fmt.Sprintf("Value at:0x0 refcount:1 encoding:%s serializedlength:%d lru:%d lru_seconds_idle:%d",
		v.Encoding(), serializedLength(c.DB, v), (c.Now/1000-idle)&(1<<24-1), idle))
}

// serializedLength returns the size of a value in a snapshot, without its type byte.
func serializedLength(db *store.DB, v store.Value) int {
	const typeVersionChecksum = 1 + 2 + 8 // what DUMP adds
	if v.Kind() == store.String {
		return len(rdb.AppendString(nil, v)) - typeVersionChecksum
	}
	return len(rdb.AppendPayload(nil, v.Kind(), db.ItemOf(v))) - typeVersionChecksum
}

// populate proposes a SET NX for each key.
func (h Handler) populate(c *engine.Call) {
	count, ok := protocol.ParseInt(c.Args[2])
	if !ok || count < 0 {
		c.Out.Error(protocol.ErrNotPositive)
		return
	}
	prefix, size := "key", int64(0)
	if len(c.Args) > 3 {
		prefix = string(c.Args[3])
	}
	if len(c.Args) > 4 {
		if size, ok = protocol.ParseInt(c.Args[4]); !ok || size < 0 {
			c.Out.Error(protocol.ErrNotPositive)
			return
		}
	}
	set, mark, calls := *c, c.Out.Mark(), h.Log.NewInflight()
	set.Cmd = h.Table.Lookup([]byte("SET"))
	for i := range count {
		if calls != nil {
			set.Inflight = calls
		}
		n := strconv.FormatInt(i, 10)
		value := []byte("value:" + n)
		if size > 0 {
			value = append(value, make([]byte, size)...)[:size]
		}
		set.Args = [][]byte{[]byte("SET"), []byte(prefix + ":" + n), value, []byte("NX")}
		if !h.Log.Propose(&set) && calls.Taken() == populateBatch {
			h.settle(calls, c.Out)
			calls = h.Log.NewInflight()
		}
		c.Out.Truncate(mark)
	}
	if calls != nil {
		h.settle(calls, c.Out)
	}
	c.Out.Truncate(mark)
	c.Out.OK()
}

// populateBatch is the number of keys in flight together in a cluster.
const populateBatch = 1000

// settle submits inflight calls and waits for all of them.
func (h Handler) settle(f engine.Inflight, out *protocol.Writer) {
	completed := make(chan struct{})
	f.Submit(func() { close(completed) })
	h.Conn.Flush() // the event loop would flush only after this call returns
	<-completed
	f.Complete(out, func(int, *protocol.Writer, int) {})
}

// reload saves the data and loads it again, to test the round trip. Other clients get LOADING meanwhile.
func (h Handler) reload(c *engine.Call) {
	save, flush, merge := true, true, false
	for _, word := range c.Args[2:] {
		switch {
		case argv.Is(word, "NOSAVE"):
			save = false
		case argv.Is(word, "NOFLUSH"):
			flush = false
		case argv.Is(word, "MERGE"):
			merge = true
		default:
			c.Out.Error(protocol.ErrSyntax)
			return
		}
	}
	switch {
	case h.Shards != nil:
		c.Out.Error(errReloadInCluster)
	case !flush && !merge && len(h.Scripts.Libraries()) > 0:
		c.Out.Error(persistence.ErrLoadFailed) // the libraries already exist
	default:
		replyDone(c.Out, persistence.ErrDisk(h.Disk.Reload(save, flush)))
	}
}

func (h Handler) loadAOF(c *engine.Call) { replyDone(c.Out, persistence.ErrDisk(h.Disk.ReloadAOF())) }

func replyDone(out *protocol.Writer, err error) {
	if err != nil {
		out.Error(err)
		return
	}
	out.OK()
}
