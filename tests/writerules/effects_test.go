package writerules

import (
	"slices"
	"strings"
)

// maxObserved limits the trials that are observed together, because each key needs a connection.
const maxObserved = 64

// checkEffects runs trials, and checks that they succeed and that every feature notices their changes.
func (d *deployment) checkEffects(all []*trial) {
	for trials := range slices.Chunk(all, maxObserved) {
		o := d.observe(trials)
		d.onEachNode("SLOWLOG", "RESET")
		for _, tr := range trials {
			err := errorsIn(d.submit(d.conn(d.entry(tr.path), "writer").in(tr.db), tr.request())...)
			d.expect(tr, ruleApplied, err == "", "%s", err)
		}
		d.checkSlowlog(trials)
		if trials[0].global {
			d.createMarkers(o.db)
		}
		d.catchUp(o)
		aborted := o.finish()
		fills := map[*trial][]call{}
		for i, now := range d.states(trials...) {
			tr := trials[i]
			d.expect(tr, ruleApplied, now.witness == "0", "the witness still exists")
			now.witness = tr.before.witness
			d.expect(tr, ruleApplied, !now.equal(tr.before), "nothing changed")
			d.checkNotifications(tr, tr.changedKeys(now), o, aborted)
			for k, key := range tr.names {
				if token := tr.tokens[key]; token != "" && (now.values[k] != tr.before.values[k] || now.leases[k] != tr.before.leases[k]) {
					fills[tr] = append(fills[tr], call{"LEASEEXTEND", key, token, "3600000"})
				}
			}
		}
		for i, replies := range d.admin().forEach(trials, func(tr *trial) []call { return fills[tr] }) {
			for j, r := range replies {
				d.expect(trials[i], ruleLeases, text(r) == "0", "%q returned %s after the write", fills[trials[i]][j], text(r))
			}
		}
	}
}

func (d *deployment) checkNotifications(tr *trial, changed []int, o *observer, aborted map[string]bool) {
	for i, key := range tr.names {
		events := strings.Join(o.events[key], " ")
		if slices.Contains(changed, i) {
			d.expect(tr, ruleWatch, aborted[key], "a transaction that watched %s was not aborted", key)
			d.expect(tr, ruleTracking, o.tracked[key] || o.tracked[""], "no invalidation of %s", key)
			d.expect(tr, ruleInvalidations, o.invalidated[key] || o.invalidated[""], "%s is not listed", key)
			d.expect(tr, ruleEvents, events != "" || o.interrupted, "no event of %s", key)
		}
		if o.interrupted {
			continue
		}
		if want, known := tr.events[i]; known {
			d.expect(tr, ruleSameEvents, events == want, "events of %s: %q, but %q on the first path", key, events, want)
		} else {
			tr.events[i] = events
		}
	}
}

// checkSlowlog looks for each call on the client's node. A script's calls are on the node that ran it.
func (d *deployment) checkSlowlog(trials []*trial) {
	const compared = 100 // SLOWLOG shortens long arguments
	nodes := map[string][]int{}
	shorten := func(s string) string { return s[:min(len(s), compared)] }
	for node := range d.Size() {
		for _, entry := range d.conn(node, "admin").must("SLOWLOG", "GET", "-1").Elems {
			line := shorten(text(entry.Elems[3].Elems...))
			nodes[line] = append(nodes[line], node)
		}
	}
	for _, tr := range trials {
		args := tr.expand(tr.call)
		if tr.context == scripted {
			d.expect(tr, ruleSlowlog, len(nodes[shorten(strings.Join(args, " "))]) > 0, "no node lists the script's call")
			args = tr.request()[0]
		}
		d.expect(tr, ruleSlowlog, slices.Contains(nodes[shorten(strings.Join(args, " "))], d.entry(tr.path)), "the client's node does not list the call")
	}
}

// checkDurability checks that a crash changes nothing but leases. Each group is in one database.
func (d *deployment) checkDurability(groups [][]*trial) {
	for _, group := range slices.Clone(groups) { // MOVE, COPY and SWAPDB also write to the next database
		var next []*trial
		for _, tr := range filter(group, func(tr *trial) bool { return slices.Contains([]string{"move", "copy", "swapdb"}, tr.name) }) {
			moved := *tr
			moved.db++
			next = append(next, &moved)
		}
		groups = append(groups, next)
	}
	read := func() (all []state) {
		for _, group := range groups {
			all = append(all, d.states(group...)...)
		}
		return all
	}
	before := read()
	d.crash()
	after := read()
	for i, tr := range slices.Concat(groups...) {
		before[i].leases, after[i].leases = nil, nil
		d.expect(tr, ruleDurability, after[i].equal(before[i]), "a restart changed %q to %q", before[i], after[i])
	}
}
