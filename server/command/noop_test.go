package command

import (
	"slices"
	"strings"
	"testing"
)

// runIfNoOp runs a command that meets its NoOp condition, and fails the test if the command changes anything.
func (r *rig) runIfNoOp(line string) (ran bool) {
	r.t.Helper()
	args := toArgs(strings.Fields(line)...)
	cmd, err := r.table.Resolve(args)
	if err != nil {
		r.t.Fatalf("%s: %v", line, err)
	}
	c, keys := &r.call, cmd.KeysOf(args, nil)
	c.Cmd, c.Args = cmd, args
	c.DB.Begin(c.Now, false)
	c.DB.LockKeys(keys)
	ran = c.IsNoOp(keys)
	c.DB.Unlock()
	if ran {
		if r.raw(args); c.Changes != 0 || c.DB.Wrote() {
			r.t.Errorf("%s meets its condition but has changed the keyspace", line)
		}
	}
	return ran
}

// The handler of such a call runs on one replica only, so any change would make the replicas differ.
func TestCallsThatMeetTheirNoOpConditionChangeNothing(t *testing.T) {
	lines := []string{
		"DEL k j", "UNLINK k j", "DELEX k", "DELEX k IFNE v", "DELIFEQ k v", "GETDEL k", "GETEX k EX 5", "GETEX k PERSIST",
		"EXPIRE k -1", "EXPIREAT k 1", "PEXPIRE k 5 NX", "PEXPIREAT k 1", "PERSIST k", "SET k v XX", "SET string v NX PX 5", "SETNX string v",
		"HDEL k f", "HGETDEL k FIELDS 1 f", "HGETEX k EX 5 FIELDS 1 f", "HPERSIST k FIELDS 1 f", "HEXPIRE k 5 FIELDS 1 f",
		"HEXPIREAT k 1 FIELDS 1 f", "HPEXPIRE k 5 FIELDS 1 f", "HPEXPIREAT k 1 FIELDS 1 f", "JSON.DEL k", "JSON.FORGET k $.a",
		"LINSERT k BEFORE a b", "LREM k 0 a", "LTRIM k 1 0", "LPOP k", "RPOP k 2", "LMPOP 2 k j LEFT", "LPUSHX k a", "RPUSHX k a",
		"LMOVE k list LEFT LEFT", "RPOPLPUSH k list", "SMOVE k j a", "SPOP k", "SPOP k 2", "SREM k a", "XACK k g 1-1", "XDEL k 1-1",
		"XTRIM k MAXLEN ~ 0", "ZMPOP 2 k j MIN", "ZPOPMAX k", "ZPOPMIN k 2", "ZREM k a", "ZREMRANGEBYLEX k - +",
		"ZREMRANGEBYRANK k 0 -1", "ZREMRANGEBYSCORE k -inf +inf",
	}
	r := newRig(t)
	r.line("SET string v")
	r.line("RPUSH list a")
	for _, line := range lines {
		if !r.runIfNoOp(line) {
			t.Errorf("%s does not meet its condition", line)
		}
	}
	for _, cmd := range r.table.All() {
		if cmd.NoOp != NeverNoOp && !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, cmd.Name+" ") }) {
			t.Errorf("add a call of %s to this test", cmd.Name)
		}
	}
}

func TestNoOpConditionOfSetHoldsForAllOptions(t *testing.T) {
	r := newRig(t)
	r.line("SET present NX")
	words := []string{"", "NX", "xx", "GET", "KEEPTTL", "EX", "5", "IFEQ", "IFNE"}
	for i := range len(words) * len(words) * len(words) {
		options := words[i%len(words)] + " " + words[i/len(words)%len(words)] + " " + words[i/len(words)/len(words)]
		r.runIfNoOp("SET present v " + options)
		r.runIfNoOp("SET absent v " + options)
	}
}

// Deleting such an entry sends an expiry event or revokes a lease.
func TestExpiredAndLeasedEntriesAreNeitherAbsentNorPresent(t *testing.T) {
	r := newRig(t)
	r.line("SET expired v PX 5")
	r.call.Now += 10
	r.line("LEASE leased")
	for _, line := range []string{"DEL expired", "DEL absent leased", "SETNX expired v", "SETNX leased v", "LMOVE leased j LEFT LEFT"} {
		if r.runIfNoOp(line) {
			t.Errorf("%s was treated as a no-op", line)
		}
	}
}
