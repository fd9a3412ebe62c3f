package writerules

import (
	"slices"
	"strings"
)

const (
	memoryRefusal = "OOM command not allowed"
	quotaRefusal  = "used up its quota"
)

func filter(trials []*trial, keep func(*trial) bool) []*trial {
	return slices.DeleteFunc(slices.Clone(trials), func(tr *trial) bool { return !keep(tr) })
}

func hasKeys(tr *trial) bool     { return !tr.global }
func needsMemory(tr *trial) bool { return tr.is("denyoom") }

// needsQuota reports whether a full quota refuses a trial. A move within the quota must succeed, so that workers can drain a queue.
func needsQuota(tr *trial) bool {
	return needsMemory(tr) && !slices.Contains([]string{"lmove", "blmove", "rpoplpush", "brpoplpush"}, strings.ToLower(tr.name))
}

// claims reports whether a trial asks for a lease. A full node answers "bypass" instead, and changes nothing.
func claims(tr *trial) bool {
	return strings.EqualFold(tr.name, "LEASE") || strings.EqualFold(tr.name, "MLEASE")
}

// checkACLs runs the trials as a user without write commands, and as one with read-only keys.
// Both may change the witness, and may declare any key of a script.
func (d *deployment) checkACLs(trials []*trial) {
	refuse := func(rule, user, permissions string, trials []*trial) {
		d.onEachNode(slices.Concat(call{"ACL", "SETUSER", user, "reset", "on", "nopass"}, strings.Fields(permissions),
			call{"(~w:* +unlink +persist)", "(~* +eval)"})...)
		for node := range d.Size() {
			d.conn(node, user).must("AUTH", user, "any")
		}
		d.checkRefused(rule, user, "permissions", trials)
	}
	refuse(ruleACL, "no-writes", "~* +@all -@write", trials)
	refuse(ruleKeyACL, "read-only-keys", "%R~* +@all", filter(trials, hasKeys))
}

// withFullMemory runs f while the ballast exceeds maxmemory.
func (d *deployment) withFullMemory(f func()) {
	d.onEachNode("CONFIG", "SET", "maxmemory", "2mb")
	d.awaitAdmission(memoryRefusal)
	f()
	d.onEachNode("CONFIG", "SET", "maxmemory", ampleMemory)
	d.awaitAdmission("")
}

// withFullQuota runs f while the ballast exceeds the quota of the trials' keys.
func (d *deployment) withFullQuota(f func()) {
	d.admin().must("PREFIX", "SET", "q:", "QUOTA", "1mb", "POLICY", "noeviction")
	d.awaitAdmission(quotaRefusal)
	f()
	d.admin().must("PREFIX", "DEL", "q:")
	d.awaitAdmission("")
}

// checkRefused checks that each trial fails with the given text and changes nothing.
func (d *deployment) checkRefused(rule, connName, refusal string, trials []*trial) {
	trials = filter(trials, func(tr *trial) bool { return !tr.exempt(rule) })
	for _, tr := range trials {
		replies := d.submit(d.conn(d.entry(tr.path), connName).in(tr.db), tr.request())
		whole := !tr.transactional() || strings.HasPrefix(text(replies[len(replies)-1]), "EXECABORT")
		d.expect(tr, rule, whole && strings.Contains(errorsIn(replies...), refusal), "got %q, want a refusal with %q", text(replies...), refusal)
	}
	for i, now := range d.states(trials...) {
		tr := trials[i]
		d.expect(tr, rule, now.equal(tr.before), "the data changed from %q to %q", tr.before, now)
	}
}
