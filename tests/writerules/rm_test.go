package writerules

import (
	"strconv"
	"strings"
	"testing"
)

// checkRM covers the rules that RM's scenario cannot, because RM names no key.
func (d *deployment) checkRM(t *testing.T) {
	admin, c := d.admin().in(0), d.conn(d.entry(path{forwarded: true}), "rm")
	const keys = 600 // more than one UNLINK takes
	mset := call{"MSET", "other", "v"}
	for i := range keys {
		mset = append(mset, "rm:"+strconv.Itoa(i), "v")
	}
	admin.must(mset...)
	token := text(admin.must("LEASE", "rm:loading", "FOR", "3600000").Elems[2])
	login := func(permissions string) {
		d.onEachNode(strings.Fields("ACL SETUSER rm reset on nopass +@all " + permissions)...)
		c.must("AUTH", "rm", "any")
	}
	for _, permissions := range []string{"%R~*", "~rm:1*", "~* -unlink", "~* -scan", "~* -@dangerous"} {
		login(permissions)
		if r := c.do("RM", "0", "MATCH", "rm:*", "COUNT", "4096"); !strings.Contains(errorsIn(r), "NOPERM") {
			t.Errorf("RM with %s returned %s", permissions, text(r))
		}
	}
	login("~rm:*")
	if got := text(c.must("RM", "0", "MATCH", "rm:*", "COUNT", "4096").Elems...); got != "0 "+strconv.Itoa(keys) {
		t.Errorf("RM returned %q, want cursor 0 and %d keys", got, keys)
	}
	if text(admin.must("LEASEEXTEND", "rm:loading", token, "1000")) != "0" {
		t.Error("RM did not cancel the lease of a key without a value")
	}
	if text(admin.must("DEL", "other")) != "1" {
		t.Error("RM deleted a key that does not match")
	}
}
