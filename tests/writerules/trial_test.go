package writerules

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/cachedserver/cached/protocol"
)

// trial is a scenario on one path, with keys of its own.
type trial struct {
	*scenario
	path
	db           int
	names        []string // of the keys
	witness      string
	placeholders map[string]string
	tokens       map[string]string // of the leases that the setup took, by key
	before       state
}

// state is what clients can read of a trial's data.
type state struct {
	values, leases []string // by key
	witness, probe string
}

func (s state) equal(o state) bool {
	return slices.Equal(s.values, o.values) && slices.Equal(s.leases, o.leases) && s.witness == o.witness && s.probe == o.probe
}

func (d *deployment) newTrial(s *scenario, p path, db int) *trial {
	d.trials++
	tr := &trial{scenario: s, path: p, db: db, tokens: map[string]string{}, placeholders: map[string]string{
		"<db>": strconv.Itoa(db), "<nextdb>": strconv.Itoa(db + 1), "<port>": strconv.Itoa(d.migrationPort),
	}}
	tags := d.tags[:1]
	if p.across {
		tags = d.tags
	}
	for i := range s.keys {
		name := fmt.Sprintf("q:%s%d.%d", tags[i%len(tags)], d.trials, i)
		tr.names, tr.placeholders[keyPlaceholder(i)] = append(tr.names, name), name
	}
	tr.witness = fmt.Sprintf("w:%s%d", tags[len(tags)-1], d.trials)
	return tr
}

func (tr *trial) expand(args call) call {
	args = slices.Clone(args)
	for i, a := range args {
		if value, ok := tr.placeholders[a]; ok {
			args[i] = value
		}
	}
	return args
}

func (tr *trial) request() []call { return tr.path.request(tr.expand(tr.call), tr.names, tr.witness) }

func (tr *trial) setupCalls() (calls []call) {
	for _, args := range tr.setup {
		calls = append(calls, tr.expand(args))
	}
	if tr.atomic() {
		calls = append(calls, call{"SET", tr.witness, "1"})
	}
	return calls
}

// changedKeys returns the indexes of the keys whose value or expiry time has changed.
func (tr *trial) changedKeys(now state) (changed []int) {
	for i := range tr.names {
		if now.values[i] != tr.before.values[i] {
			changed = append(changed, i)
		}
	}
	return changed
}

// forEach sends the calls of trials in one database as a pipeline, and returns the replies by trial.
func (c *conn) forEach(trials []*trial, calls func(*trial) []call) (replies [][]protocol.Reply) {
	var all []call
	ends := []int{0}
	for _, tr := range trials {
		c.in(tr.db)
		all = append(all, calls(tr)...)
		ends = append(ends, len(all))
	}
	flat := c.pipeline(all...)
	for i := range trials {
		replies = append(replies, flat[ends[i]:ends[i+1]])
	}
	return replies
}

// prepare creates and records the initial state of trials.
func (d *deployment) prepare(trials ...*trial) {
	for i, replies := range d.admin().forEach(trials, (*trial).setupCalls) {
		tr := trials[i]
		d.expect(tr, ruleSetup, errorsIn(replies...) == "", "%s", errorsIn(replies...))
		for j, args := range tr.setupCalls() {
			if r := replies[j].Elems; args[0] == "LEASE" && len(r) > 2 && r[2].Kind != protocol.NullKind {
				tr.tokens[args[1]], tr.placeholders["<token>"] = text(r[2]), text(r[2])
			}
		}
	}
	for i, s := range d.states(trials...) {
		trials[i].before = s
	}
}

func (d *deployment) states(trials ...*trial) (states []state) {
	reads := func(tr *trial) (calls []call) {
		for _, key := range tr.names {
			calls = append(calls, call{"DUMP", key}, call{"PEXPIRETIME", key}, call{"LEASEINFO", key})
		}
		if calls = append(calls, call{"EXISTS", tr.witness}); tr.probe != nil {
			calls = append(calls, tr.probe)
		}
		return calls
	}
	for i, r := range d.admin().forEach(trials, reads) {
		var s state
		for range trials[i].names {
			if err := errorsIn(r[:2]...); err != "" {
				d.t.Fatalf("reading %q: %s", trials[i].names, err)
			}
			s.values, s.leases, r = append(s.values, text(r[:2]...)), append(s.leases, text(r[2])), r[3:]
		}
		s.witness, s.probe = text(r[0]), text(r[1:]...)
		states = append(states, s)
	}
	return states
}
