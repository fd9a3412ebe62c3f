package writerules

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// With one replica, the node that coordinates a write does not store the other partitions or their prefix rules.
func TestQuotasApplyToPartitionsOnOtherNodes(t *testing.T) {
	suite.Long(t)
	d := deploy(t, 3, rand.New(rand.NewPCG(1, 1)), "--replicas", "1")
	for range d.tags {
		d.tags = append(d.tags[1:], d.tags[0])
		d.settle()
		d.checkQuotaLimit(t)
	}
}

// checkQuotaLimit checks the cases that a generated trial cannot reach: transactions of which only a
// part fits into a quota, and moves between prefixes.
func (d *deployment) checkQuotaLimit(t *testing.T) {
	conns := map[bool]*conn{false: dial(t, d.Node(d.leader)), true: dial(t, d.Node(d.entry(path{forwarded: true})))}
	admin := conns[false]
	admin.must("PREFIX", "SET", "limit:", "QUOTA", "30000", "POLICY", "noeviction")
	admin.must("PREFIX", "SET", "evicts:", "QUOTA", "30000", "POLICY", "allkeys-lru")
	admin.must("PREFIX", "SET", "full:", "QUOTA", "1", "POLICY", "noeviction")
	for _, p := range d.paths() {
		first, second := d.tags[0]+"a", d.tags[0]+"b"
		if p.across {
			second = d.tags[1] + "b"
		}
		d.checkMoves(t, conns[p.forwarded], p, first, second)
		if p.transactional() {
			d.checkTransactions(t, conns[p.forwarded], p, first, second)
		}
	}
	for _, prefix := range []string{"limit:", "evicts:", "full:"} {
		admin.must("PREFIX", "DEL", prefix)
	}
}

func (d *deployment) checkMoves(t *testing.T, c *conn, p path, source, second string) {
	destination := "full:" + second
	for _, move := range []call{{"RENAME", source, destination}, {"RENAMENX", source, destination}, {"SMOVE", source, destination, "m"}} {
		c.must("SADD", source, "m")
		replies := d.submit(c, p.request(move, move[1:3], source+"witness"))
		if moved := c.must("DEL", destination).Int; moved != 0 || !strings.Contains(errorsIn(replies...), quotaRefusal) {
			t.Errorf("%v: %q into a full prefix: %s", p, move, text(replies...))
		}
	}
}

func (d *deployment) checkTransactions(t *testing.T, c *conn, p path, first, second string) {
	const script = "return redis.call('SET', KEYS[1], ARGV[1])"
	a, b, large := "limit:"+first, "limit:"+second, strings.Repeat("x", 20000)
	for _, tx := range []struct {
		name   string
		calls  []call
		stored []int64 // acceptable numbers of keys; 0 means a refusal
	}{
		{"both fit", []call{{"SET", a, "x"}, {"SET", b, "x"}}, []int64{2}},
		{"only one fits", []call{{"SET", a, large}, {"SET", b, large}}, []int64{0}},
		{"the script does not fit", []call{{"SET", a, large}, {"EVAL", script, "1", b, large}}, []int64{0}},
		{"a result does not fit", []call{{"SET", a, "x"}, {"SETRANGE", b, "40000", "x"}}, []int64{0, 2}},
	} {
		replies := d.submit(c, p.transaction(a, tx.calls...))
		exec, stored := text(replies[len(replies)-1]), c.must("DEL", a, b).Int
		refused := strings.HasPrefix(exec, "EXECABORT") && strings.Contains(exec, quotaRefusal)
		if !slices.Contains(tx.stored, stored) || refused != (stored == 0) {
			t.Errorf("%v: %s: %d keys were stored, want %v; EXEC returned %s", p, tx.name, stored, tx.stored, exec)
		}
	}
	evicting := p.transaction(a, call{"SET", "evicts:" + first, large}, call{"SET", "evicts:" + second, large})
	if err := errorsIn(c.pipeline(evicting...)...); err != "" {
		t.Errorf("%v: a prefix that evicts has refused a transaction: %s", p, err)
	}
}
