package server

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/persistence"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/store"
)

// debugCommands is DEBUG, as far as tests of Redis and its clients need it.
// enable-debug-command must allow it.
func debugCommands() []local {
	ok := func(_ *session, c *engine.Call) { c.Out.OK() }
	debug := local{Command: command.Command{
		Name: "DEBUG", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
		Summary: "Provides operations for testing and debugging.",
		Flags:   admin.Flags | command.Protected,
	}, sub: []local{
		{Command: command.Command{
			Name: "CHANGE-REPL-ID", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Summary: "Accepted for compatibility; has no effect.",
			Flags:   admin.Flags | command.Protected,
		}, run: ok},
		{Command: command.Command{
			Name: "DIGEST", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Summary: "Returns a checksum of all data on this node.",
			Flags:   admin.Flags | command.Protected | command.Unbounded,
		}, run: (*session).debugDigest},
		{Command: command.Command{
			Name: "DIGEST-VALUE", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "key [key ...]",
			Summary: "Returns a checksum of each given key's value.",
			Flags:   admin.Flags | command.Protected | command.Unbounded,
		}, run: (*session).debugDigestValue},
		{Command: command.Command{
			Name: "ERROR", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "text",
			Summary: "Returns the given text as an error.",
			Flags:   admin.Flags | command.Protected,
		}, run: (*session).debugError},
		{Command: command.Command{
			Name: "LOADAOF", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Summary: "Empties all databases and reloads the append-only file.",
			Flags:   admin.Flags | command.Protected | command.Unbounded,
		}, run: (*session).debugLoadLog},
		{Command: command.Command{
			Name: "LOG", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "message",
			Summary: "Writes a line to the node's log.",
			Flags:   admin.Flags | command.Protected,
		}, run: (*session).debugLog},
		{Command: command.Command{
			Name: "OBJECT", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "key",
			Summary: "Describes how a key's value is stored.",
			Flags:   admin.Flags | command.Read | command.Protected | command.Unbounded,
			Keys:    []command.KeySpec{{Flags: command.RO, Index: 2, Step: 1}},
			Run:     debugObject,
		}},
		{Command: command.Command{
			Name: "PANIC", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Summary: "Triggers a panic in a command handler; the node keeps running.",
			Flags:   admin.Flags | command.Protected,
			Run:     func(*command.Call) { panic("DEBUG PANIC") },
		}},
		{Command: command.Command{
			Name: "PAUSE-CRON", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "<0 | 1>",
			Summary: "Pauses or resumes background tasks.",
			Flags:   admin.Flags | command.Protected,
		}, run: (*session).debugPauseCron},
		{Command: command.Command{
			Name: "POPULATE", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "count [prefix] [size]",
			Summary: "Creates string keys named prefix:number.",
			Flags:   admin.Flags | command.Protected | command.Unbounded,
		}, run: (*session).debugPopulate},
		{Command: command.Command{
			Name: "PROTOCOL", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "type",
			Summary: "Returns a sample reply of the given RESP type.",
			Flags:   admin.Flags | command.Protected,
		}, run: (*session).debugProtocol, tested: true},
		{Command: command.Command{
			Name: "QUICKLIST-PACKED-THRESHOLD", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "size",
			Summary: "Accepted for compatibility; has no effect on how lists are stored.",
			Flags:   admin.Flags | command.Protected,
		}, run: ok},
		{Command: command.Command{
			Name: "RELOAD", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "[NOSAVE] [NOFLUSH] [MERGE]",
			Summary: "Saves all databases and reloads them.",
			Flags:   admin.Flags | command.Protected | command.Unbounded,
		}, run: (*session).debugReload},
		{Command: command.Command{
			Name: "REPLICATE", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "argument [argument ...]",
			Summary: "Sends a command verbatim to the replicas of a standalone node.",
			Flags:   admin.Flags | command.Protected,
		}, run: (*session).debugReplicate},
		{Command: command.Command{
			Name: "SET-ACTIVE-EXPIRE", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "<0 | 1>",
			Summary: "Turns background deletion of expired keys on or off.",
			Flags:   admin.Flags | command.Protected,
		}, run: (*session).debugActiveExpire},
		{Command: command.Command{
			Name: "SET-DISABLE-DENY-SCRIPTS", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "<0 | 1>",
			Summary: "Lets scripts call some commands that are normally denied, such as CLIENT LIST.",
			Flags:   admin.Flags | command.Protected,
		}, run: (*session).debugOpenScripts},
		{Command: command.Command{
			Name: "SET-SKIP-CHECKSUM-VALIDATION", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "<0 | 1>",
			Summary: "Accepted for compatibility; checksums are always verified.",
			Flags:   admin.Flags | command.Protected,
		}, run: ok},
		{Command: command.Command{
			Name: "SLEEP", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "seconds",
			Summary: "Blocks this connection for the given time.",
			Flags:   admin.Flags | command.Protected | command.Unbounded,
		}, run: (*session).debugSleep, tested: true},
		{Command: command.Command{
			Name: "STRINGMATCH-TEST", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Summary: "Accepted for compatibility; has no effect.",
			Flags:   admin.Flags | command.Protected,
		}, run: ok},
	}}
	for _, r := range refusedDebug {
		debug.sub = append(debug.sub, local{Command: command.Command{
			Name: r.name, Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  r.syntax,
			Summary: "Not supported: this subcommand always returns an error that explains why.",
			Flags:   admin.Flags | command.Protected,
		}, run: func(_ *session, c *engine.Call) { c.Out.Error(r.why) }})
	}
	slices.SortFunc(debug.sub, func(a, b local) int { return strings.Compare(a.Name, b.Name) })
	return []local{debug}
}

// refusedDebug is what Redis's DEBUG does and this one does not.
var refusedDebug = []struct {
	name, syntax string
	why          error
}{
	{"ASSERT", "", errNoCrash},
	{"CLIENT-EVICTION", "", errNoPools},
	{"CLUSTERLINK", "argument [argument ...]", errNoClusterLink},
	{"CONFIG-REWRITE-FORCE-ALL", "", errNoForcedRewrite},
	{"CRASH-AND-RECOVER", "[milliseconds]", errNoCrash},
	{"DROP-CLUSTER-PACKET-FILTER", "packet-type", errNoClusterLink},
	{"HTSTATS", "dbid", errNoHashTable},
	{"HTSTATS-KEY", "key", errNoHashTable},
	{"LEAK", "string", errNoCrash},
	{"LISTPACK", "key", errNoListpack},
	{"MALLCTL", "key [value]", errNoMalloc},
	{"MALLCTL-STR", "key [value]", errNoMalloc},
	{"OOM", "", errNoCrash},
	{"QUICKLIST", "key [<0 | 1>]", errNoListpack},
	{"REPLYBUFFER", "argument [argument ...]", errNoReplyBuffer},
	{"RESTART", "[milliseconds]", errNoCrash},
	{"SDSLEN", "key", errNoListpack},
	{"SEGFAULT", "", errNoCrash},
	{"STRUCTSIZE", "", errNoListpack},
}

func (s *session) mayDebug() bool {
	switch s.srv.config.String("enable-debug-command") {
	case "yes":
		return true
	case "local":
		return s.onThisMachine()
	}
	return false
}

// debugDigest answers forty digits as Redis does, all zero for no keys.
func (s *session) debugDigest(c *engine.Call) {
	d := rdb.Digest{Now: store.ExpiryCutoff(s.srv.ks.Version(), c.Now)}
	if err := s.eachRecord(d.Add); err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.Simple(digestText(&d))
}

// debugDigestValue goes through all keys, for the values are to be as they were at one
// moment.
func (s *session) debugDigestValue(c *engine.Call) {
	of := map[string]*rdb.Digest{}
	for _, key := range c.Args[2:] {
		of[string(key)] = &rdb.Digest{Now: store.ExpiryCutoff(s.srv.ks.Version(), c.Now)}
	}
	db := int(s.db.Load())
	err := s.eachRecord(func(r *store.Record) {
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

// catchUpFor bounds the wait for what others have that lead.
const catchUpFor = 2 * time.Second

// eachRecord shows all keys as they are now.
func (s *session) eachRecord(see func(*store.Record)) error {
	if s.srv.shards != nil {
		s.srv.shards.CatchUp(catchUpFor)
	}
	sn, err := s.srv.ks.Snapshot()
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

func (s *session) debugError(c *engine.Call) {
	text := strings.NewReplacer("\r", " ", "\n", " ").Replace(string(c.Args[2]))
	c.Out.Raw([]byte("-" + text + "\x0d\x0a"))
}

func (s *session) debugLog(c *engine.Call) {
	s.srv.logger.Warn("DEBUG LOG: " + string(c.Args[2]))
	c.Out.OK()
}

func (s *session) debugPauseCron(c *engine.Call) {
	s.srv.cron.paused.Store(string(c.Args[2]) != "0")
	c.Out.OK()
}

func (s *session) debugActiveExpire(c *engine.Call) {
	s.srv.cron.frozen.Store(string(c.Args[2]) == "0")
	c.Out.OK()
}

func (s *session) debugOpenScripts(c *engine.Call) {
	s.srv.scripts.SetUnrestricted(string(c.Args[2]) != "0")
	c.Out.OK()
}

func (s *session) debugReplicate(c *engine.Call) {
	s.srv.replicas.Tell(c.Args[2:]...)
	c.Out.OK()
}

// debugSleep runs on a worker: others are served meanwhile, unlike in Redis.
func (s *session) debugSleep(c *engine.Call) {
	seconds, err := strconv.ParseFloat(string(c.Args[2]), 64)
	if err != nil || seconds < 0 {
		seconds = 0
	}
	select {
	case <-time.After(time.Duration(seconds * float64(time.Second))):
	case <-s.srv.shutdown.Closing():
	}
	c.Out.OK()
}

func debugObject(c *command.Call) {
	v, ok := c.DB.Peek(c.Args[2])
	if !ok {
		c.Out.Error(protocol.ErrNoSuchKey)
		return
	}
	idle := v.Idle(c.Now)
	c.Out.Simple(fmt.Sprintf("Value at:0x0 refcount:1 encoding:%s serializedlength:%d lru:%d lru_seconds_idle:%d",
		v.Encoding(), serializedLength(c.DB, v), (c.Now/1000-idle)&(1<<24-1), idle))
}

// serializedLength is how many bytes a value takes in a snapshot, without its type.
func serializedLength(db *store.DB, v store.Value) int {
	const typeVersionChecksum = 1 + 2 + 8 // what DUMP adds
	if v.Kind() == store.String {
		return len(rdb.AppendString(nil, v)) - typeVersionChecksum
	}
	return len(rdb.AppendPayload(nil, v.Kind(), db.ItemOf(v))) - typeVersionChecksum
}

// debugPopulate proposes a SET for each key that is not there.
func (s *session) debugPopulate(c *engine.Call) {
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
	set, mark, calls := *c, c.Out.Mark(), s.srv.log.NewInflight()
	set.Cmd = s.srv.table.Lookup([]byte("SET"))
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
		if !s.srv.log.Propose(&set) && calls.Taken() == populateAtOnce {
			s.settle(calls, c.Out)
			calls = s.srv.log.NewInflight()
		}
		c.Out.Truncate(mark)
	}
	if calls != nil {
		s.settle(calls, c.Out)
	}
	c.Out.Truncate(mark)
	c.Out.OK()
}

// populateAtOnce is how many keys are in flight together, where writes are.
const populateAtOnce = 1000

// settle submits inflight calls and waits for all of them.
func (s *session) settle(f engine.Inflight, out *protocol.Writer) {
	completed := make(chan struct{})
	f.Submit(func() { close(completed) })
	s.srv.mode.flush() // the iteration does not end before all has completed
	<-completed
	f.Complete(out, func(int, *protocol.Writer, int) {})
}
