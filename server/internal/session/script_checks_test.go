package session_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/session"
)

// Scripts and functions are refused what commands are refused.
func TestScriptsNeedReplicasToWrite(t *testing.T) {
	c := dial(t, start(t))
	const refused = "NOREPLICAS Not enough good replicas to write."
	c.Expect(
		"SET k v", "OK",
		`FUNCTION LOAD "#!lua name=l\nredis.register_function('w', function(k) return redis.call('SET', k[1], 'f') end)"`, "l",
		"CONFIG SET min-replicas-to-write 1", "OK",
		"FCALL w 1 k", refused,
		`EVAL "#!lua\nreturn redis.call('GET', KEYS[1])" 1 k`, refused,
		`EVAL "#!lua flags=no-writes\nreturn redis.call('GET', KEYS[1])" 1 k`, "v",
		`EVAL "return redis.call('GET', KEYS[1])" 1 k`, "v",
		`EVAL "return redis.pcall('SET', KEYS[1], 'x').err" 1 k`, refused,
		"GET k", "v",
	)
}

func TestWhatCommandsDoOtherwiseInScripts(t *testing.T) {
	c := dial(t, start(t))
	c.Expect(
		"SADD s c a e b d", "(integer) 5",
		`EVAL "return table.concat(redis.call('SORT', KEYS[1], 'BY', 'constant'))" 1 s`, "abcde",
		`EVAL "return redis.call('WAIT', 1, 10)" 0`, "(integer) 0",
		`EVAL "return redis.call('XREAD', 'BLOCK', 0, 'STREAMS', KEYS[1], '$')" 1 x`, "(nil)", // it does not wait
	)
}

// Each error is counted once, under its first word, as Redis 7.2 counts them.
func TestErrorsAreCountedOnce(t *testing.T) {
	for what, call := range map[string]string{
		"ERR 1: a command":                `INCR k`,
		"ERR 1: caught":                   `EVAL "redis.pcall('INCR', KEYS[1]) return 1" 1 k`,
		"ERR 1: passed on":                `EVAL "return redis.pcall('INCR', KEYS[1])" 1 k`,
		"ERR 1: not caught":               `EVAL "redis.call('INCR', KEYS[1])" 1 k`,
		"ERR 3: caught, and never run":    `EVAL "redis.pcall('NOSUCH') redis.pcall('GET') redis.pcall('SUBSCRIBE', 'c') return 1" 0`,
		"MY_CODE 1: a script's own":       `EVAL "return redis.error_reply('MY_CODE text')" 0`,
		"my 1: of whatever letters":       `EVAL "return {err='my text'}" 0`,
		"WRONGTYPE 1: within transaction": "MULTI|LPUSH k 1|EXEC",
	} {
		t.Run(what, func(t *testing.T) {
			c := dial(t, start(t))
			c.Expect("SET k v", "OK", "CONFIG RESETSTAT", "OK")
			for line := range strings.SplitSeq(call, "|") {
				c.Do(line)
			}
			count, _, _ := strings.Cut(what, ":")
			code, n, _ := strings.Cut(count, " ")
			info := c.Text("INFO errorstats") + c.Text("INFO stats")
			if !strings.Contains(info, "errorstat_"+code+":count="+n) || !strings.Contains(info, "total_error_replies:"+n+"\r") {
				t.Errorf("%s", info)
			}
			if stats := c.Text("INFO commandstats"); strings.Contains(call, "EXEC") && !strings.Contains(stats, "cmdstat_exec:calls=1") ||
				strings.Contains(lineOf(stats, "cmdstat_exec"), "failed_calls=1") {
				t.Errorf("%s", stats)
			}
		})
	}
}

func lineOf(text, field string) string {
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, field) {
			return line
		}
	}
	return ""
}

// What a client waited for was pushed and popped.
func TestServedBlockingPopCountsAsChange(t *testing.T) {
	srv := start(t)
	a, b := dial(t, srv), dial(t, srv)
	changes := func() string {
		return strings.TrimSpace(lineOf(a.Text("INFO persistence"), "rdb_changes_since_last_save"))
	}
	before := changes()
	b.Send("BLPOP l 0")
	for !strings.Contains(a.Text("INFO clients"), "blocked_clients:1") {
		time.Sleep(time.Millisecond)
	}
	a.Expect("RPUSH l v", "(integer) 1")
	b.Reply()
	if got := changes(); before != "rdb_changes_since_last_save:0" || got != "rdb_changes_since_last_save:2" {
		t.Errorf("%s, then %s", before, got)
	}
}

func TestFrequencyUnderAVolatilePolicy(t *testing.T) {
	c := dial(t, start(t, "--maxmemory", "64mb", "--maxmemory-policy", "volatile-lfu"))
	c.Expect("SET lasts v", "OK", "SET ends v EX 1000", "OK", "OBJECT FREQ lasts", "(integer) 0", "OBJECT FREQ ends", "(integer) 1")
}

// What a script's flags tell passes the same checks on a replica.
func TestScriptsOnAReplica(t *testing.T) {
	srv := start(t)
	c := dial(t, srv)
	nobody, err := port.Free()
	if err != nil {
		t.Fatal(err)
	}
	const script = `FUNCTION LOAD "#!lua name=l\nredis.register_function('writes', function(k) return redis.call('SET', k[1], 'f') end)\n` +
		`redis.register_function{function_name='reads', callback=function(k) return redis.call('GET', k[1]) end, flags={'no-writes'}}\n` +
		`redis.register_function{function_name='stale', callback=function(k) return redis.pcall('GET', k[1]).err end, flags={'no-writes', 'allow-stale'}}"`
	c.Expect(
		"SET k v", "OK", script, "l",
		"REPLICAOF 127.0.0.1 "+strconv.Itoa(nobody), "OK",
		"FCALL writes 1 k", string(session.ErrReadOnly),
		"FCALL_RO writes 1 k", string(session.ErrReadOnly),
		`EVAL "#!lua\nreturn 1" 0`, string(session.ErrReadOnly),
		`EVAL "return 1" 0`, "(integer) 1",
		"FCALL reads 1 k", "v",
		"CONFIG SET replica-serve-stale-data no", "OK",
		"FCALL reads 1 k", string(session.ErrMasterDown),
		`EVAL "return 1" 0`, string(session.ErrMasterDown),
		"FCALL stale 1 k", "ERR Can not execute the command on a stale replica",
		"REPLICAOF NO ONE", "OK",
		"FCALL reads 1 k", "v",
		"FCALL writes 1 k", "OK",
	)
}

// EXEC answers as Redis does when it is to run a script that a replica refuses.
func TestTransactionsOfScriptsOnAReplica(t *testing.T) {
	srv := start(t)
	c, other := dial(t, srv), dial(t, srv)
	nobody, err := port.Free()
	if err != nil {
		t.Fatal(err)
	}
	const writes, reads = `EVAL "#!lua\nreturn 1" 0`, `EVAL "#!lua flags=no-writes\nreturn 1" 0`
	follow := "REPLICAOF 127.0.0.1 " + strconv.Itoa(nobody)
	c.Expect(
		follow, "OK",
		"MULTI", "OK", writes, string(session.ErrReadOnly), "EXEC", string(protocol.ErrExecAbort),
		"REPLICAOF NO ONE", "OK", "MULTI", "OK", writes, "QUEUED",
	)
	other.Expect(follow, "OK")
	c.Expect("EXEC", batch.ExecRefused(session.ErrReadOnly).Error(), "MULTI", "OK", reads, "QUEUED")
	other.Expect("CONFIG SET replica-serve-stale-data no", "OK")
	c.Expect("EXEC", batch.ExecRefused(session.ErrMasterDown).Error())
}

// A command that may not run in a script counts as one that was rejected.
func TestScriptsRejectCommands(t *testing.T) {
	c := dial(t, start(t))
	c.Expect(
		`EVAL "redis.pcall('GET') redis.pcall('SUBSCRIBE', 'c') return 1" 0`, "(integer) 1",
		`EVAL_RO "return redis.pcall('SET', 'k', 'v').err" 0`, "ERR Write commands are not allowed from read-only scripts.",
	)
	for _, name := range []string{"get", "subscribe", "set"} {
		if got := c.Info("cmdstat_" + name); !strings.HasSuffix(got, "calls=0,usec=0,usec_per_call=0.00,rejected_calls=1,failed_calls=0") {
			t.Errorf("cmdstat_%s = %q", name, got)
		}
	}
}
