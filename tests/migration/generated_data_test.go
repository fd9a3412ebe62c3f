//go:build unix

package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/tests/internal/commandgen"
	"github.com/cachedserver/cached/tests/internal/harness"
)

// Generated commands use databases 0 and 1.
const (
	counterDB  = "2" // the workload's counter and its keys with short TTLs
	constantDB = "3" // keys that are written only before the migration
)

// workload generates writes. Each command that the migration sends to the source causes a batch, so
// there are writes at every step, but they cannot outrun the migration on a slow machine.
type workload struct {
	source *tappedSource
	nudges chan struct{}

	mu sync.Mutex // guards r and the servers' acknowledged counters
	r  *rand.Rand
}

// generatedWrites are the writes of the differential suite, except FLUSHALL, which would delete the
// keys that show whether the source is unchanged.
var generatedWrites = sync.OnceValue(func() []*command.Command {
	return slices.DeleteFunc(append(commandgen.Commands(), commandgen.RedisOnly()...), func(c *command.Command) bool {
		return !c.Is(command.Write) || !commandgen.InRedis(c) || c.Name == "FLUSHALL"
	})
})

// replaysExactly excludes the calls whose effect is unspecified or is listed in
// docs/start/compatibility.md. Only the comparison finds such differences, but writes continue after it.
func replaysExactly(call []string) bool {
	has := func(word string) bool {
		return slices.ContainsFunc(call, func(arg string) bool { return strings.EqualFold(arg, word) })
	}
	switch call[0] {
	case "ZREMRANGEBYLEX", "ZRANGESTORE": // unspecified unless all scores are equal
		return call[0] == "ZRANGESTORE" && !has("BYLEX")
	case "XADD", "XTRIM":
		return !has("ACKED")
	case "XDELEX", "XACKDEL": // Redis does not replicate the removal of a reference to a deleted entry
		return !has("DELREF")
	case "BITFIELD": // Redis does not replicate the growth of the string if every write overflows
		return !has("FAIL")
	case "SET": // with GET and an invalid digest, Redis replies twice
		return !has("GET") || !has("x")
	case "LSET": // Redis truncates the index to 32 bits
		return len(call) < 3 || len(call[2]) < 10
	}
	return true
}

// batch returns calls on a few related keys, as a pipeline, a transaction or scripts. Only
// keyspaceCommands permits FLUSHDB and SWAPDB.
func (w *workload) batch(keyspaceCommands bool) [][]string {
	r, all := w.r, generatedWrites()
	prefix := fmt.Sprintf([]string{"k%d:", "{k%d}:"}[r.IntN(2)], r.IntN(3))
	key := func(group string) string {
		// The bytes of a HyperLogLog differ between servers, so other commands must not read them.
		if group != "hyperloglog" && (group == "generic" || r.IntN(8) == 0) {
			group = []string{"string", "hash", "list", "set", "sorted-set", "geo", "stream"}[r.IntN(7)]
		}
		return fmt.Sprint(prefix, strings.Replace(group, "bitmap", "string", 1), r.IntN(3))
	}
	g := commandgen.Generator{Rand: r, Key: key, Unusual: 0.1, SortPatterns: true}
	var calls [][]string
	for len(calls) < 12 {
		switch cmd := all[r.IntN(len(all))]; {
		case cmd.Is(command.AllKeys) && !keyspaceCommands:
		case r.IntN(4) == 0:
			calls = append(calls, commandgen.Populate(cmd.Group, key(cmd.Group))...)
		default:
			if call := g.Call(cmd); replaysExactly(call) {
				calls = append(calls, call)
			}
		}
	}
	switch r.IntN(4) {
	case 0:
		calls = slices.Concat([][]string{{"MULTI"}}, calls, [][]string{{"EXEC"}})
	case 1:
		for i, call := range calls {
			calls[i] = append([]string{"EVAL", "return redis.pcall(unpack(ARGV))", "0"}, call...)
		}
	}
	short, ttl := fmt.Sprint("short", r.IntN(20)), strconv.Itoa(1+r.IntN(3000)>>r.IntN(6))
	return slices.Concat([][]string{{"SELECT", strconv.Itoa(r.IntN(2))}}, calls, [][]string{
		{"SELECT", counterDB}, {"INCR", short}, {"PEXPIRE", short, ttl},
		{"HINCRBY", "fields", short, "1"}, {"HPEXPIRE", "fields", ttl, "FIELDS", "1", short},
		{"INCR", "counter"},
	})
}

// write sends a batch to the current primary. Error replies are expected.
func (w *workload) write(keyspaceCommands bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	server, calls := w.source.primary.Load(), w.batch(keyspaceCommands)
	c, err := peer.Dial(server.Addr)
	if err != nil {
		return err
	}
	defer c.Close()
	for _, call := range calls {
		c.Queue(call...)
	}
	if err := c.Flush(); err != nil {
		return err
	}
	var reply any
	for range calls {
		if reply, err = c.Read(); err != nil && !errors.As(err, new(peer.ErrReply)) {
			return err
		}
	}
	if n, ok := reply.(int64); ok {
		server.acked = n
	}
	return nil
}

// start writes a batch after each call of nudge, until stop is called.
func (w *workload) start(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for {
			select {
			case <-w.nudges:
				w.write(false) //nolint:errcheck // failovers break connections
			case <-ctx.Done():
				return
			}
		}
	})
	return func() { cancel(); writer.Wait() }
}

func (w *workload) nudge() {
	select {
	case w.nudges <- struct{}{}:
	default:
	}
}

// storedValue is a key or a hash field.
type storedValue struct {
	text               string
	expiry, keysExpiry int64 // ms; -1: none. keysExpiry is that of a field's hash.
}

type storedValues map[string]storedValue

// readValues reads databases with ordinary read commands, and so shares no code with the
// migration's comparison.
func readValues(t *testing.T, addr string, dbs ...string) storedValues {
	c, all := dial(t, addr).Client, storedValues{}
	do := func(args ...string) any { return harness.Must(t, c, args...) }
	for _, db := range dbs {
		do("SELECT", db)
		for _, key := range harness.Texts(do("KEYS", "*")) {
			name, expiry := db+" "+key, do("PEXPIRETIME", key).(int64)
			var parts []string
			kind := do("TYPE", key)
			switch kind {
			case "none":
				continue
			case "hash":
				for pair := range slices.Chunk(harness.Texts(do("HGETALL", key)), 2) {
					at := do("HPEXPIRETIME", key, "FIELDS", "1", pair[0]).([]any)[0].(int64)
					all[name+" "+pair[0]] = storedValue{strconv.Quote(pair[1]), at, expiry}
				}
				continue
			case "string":
				if parts = []string{harness.Text(do("GET", key))}; strings.HasPrefix(parts[0], "HYLL") {
					parts[0] = fmt.Sprint(c.Do("PFCOUNT", key))
				}
			case "list":
				parts = harness.Texts(do("LRANGE", key, "0", "-1"))
			case "set":
				parts = slices.Sorted(slices.Values(harness.Texts(do("SMEMBERS", key))))
			case "zset":
				for pair := range slices.Chunk(harness.Texts(do("ZRANGE", key, "0", "-1", "WITHSCORES")), 2) {
					score, err := strconv.ParseFloat(pair[1], 64)
					must(t, err)
					parts = append(parts, pair[0], fmt.Sprint(cmp.Or(score, 0))) // -0 is 0
				}
			case "stream":
				parts = streamParts(do, key)
			default:
				t.Fatalf("key %q has type %v", name, kind)
			}
			all[name] = storedValue{fmt.Sprintf("%s %q", kind, parts), expiry, -1}
		}
	}
	return all
}

// streamParts omits the times and statistics of consumers, which Redis does not replicate exactly.
func streamParts(do func(...string) any, key string) []string {
	field := func(fields any, name string) string {
		list := fields.([]any)
		return fmt.Sprint(list[slices.IndexFunc(list, func(f any) bool { text, _ := f.(string); return text == name })+1])
	}
	parts := []string{fmt.Sprint(do("XRANGE", key, "-", "+")), field(do("XINFO", "STREAM", key), "last-generated-id")}
	for _, group := range do("XINFO", "GROUPS", key).([]any) {
		parts = append(parts, field(group, "name"), field(group, "last-delivered-id"))
		for _, pending := range do("XPENDING", key, field(group, "name"), "-", "+", "100000").([]any) {
			parts = append(parts, fmt.Sprint(pending.([]any)[:2]))
		}
	}
	return parts
}

// expectValues ignores the values that may have expired while they were read.
func expectValues(t *testing.T, what string, got, want storedValues) {
	t.Helper()
	now := time.Now().UnixMilli()
	for _, values := range []storedValues{got, want} {
		maps.DeleteFunc(values, func(_ string, v storedValue) bool { return v.expiry != -1 && v.expiry <= now })
	}
	if differences := mapDifferences(got, want); len(differences) > 0 || len(want) == 0 {
		t.Errorf("%s: %d of %d values differ:\n%.5000s", what, len(differences), len(want), strings.Join(differences, "\n"))
	}
}
