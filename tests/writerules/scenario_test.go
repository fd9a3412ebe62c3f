package writerules

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/tests/internal/commandgen"
)

// scenario is a call that changes data. It contains placeholders, which trial.expand replaces.
type scenario struct {
	name  string   // as in COMMAND INFO
	flags []string // likewise
	keys  int
	setup []call
	call  call

	probe  call // reads the state that the call changes, if that is not a key
	global bool // the call names no key, so its trials can affect each other

	standaloneOnly, clusterOnly bool
	allPartitions               bool // a cluster rejects it in transactions and scripts

	events map[int]string // by key, as on the first path
}

func (s *scenario) is(flag string) bool { return slices.Contains(s.flags, flag) }

func (d *deployment) supports(s *scenario, p path) bool {
	switch {
	case p.context == scripted && s.is("noscript"), p.transactional() && s.is("no_multi"):
		return false
	case p.across && !p.atomic() && s.keys == 1: // the same as within a partition
		return false
	case d.clustered():
		return !s.standaloneOnly && (!s.allPartitions || !p.atomic())
	}
	return !s.clusterOnly
}

// scenarios returns a scenario for each write command that the server lists.
func (d *deployment) scenarios() (all []*scenario) {
	writes := map[string][]string{}
	collectWrites(d.admin().must("COMMAND").Elems, writes)
	table, written := commandgen.Commands(), d.writtenScenarios()
	for _, name := range slices.Sorted(maps.Keys(writes)) {
		s := written[name]
		if i := slices.IndexFunc(table, func(c *command.Command) bool { return c.FullName() == name }); s == nil && i >= 0 {
			s = d.generate(table[i])
		}
		if s == nil {
			d.t.Errorf("no generated call of %s changes a key: add a pool to commandgen, or add it to writtenScenarios", name)
			continue
		}
		s.name, s.flags, s.keys, s.events = name, append(s.flags, writes[name]...), max(s.keys, 1), map[int]string{}
		all = append(all, s)
	}
	d.admin().must("FLUSHALL")
	return all
}

func collectWrites(infos []protocol.Reply, writes map[string][]string) {
	for _, info := range infos {
		if flags := strings.Fields(text(info.Elems[2].Elems...)); slices.Contains(flags, "write") {
			writes[text(info.Elems[0])] = flags
		}
		collectWrites(info.Elems[9].Elems, writes)
	}
}

// generate tries random calls on random data until one changes a key. It returns nil if none does.
func (d *deployment) generate(cmd *command.Command) *scenario {
	for range 5000 {
		s := new(scenario)
		g := commandgen.Generator{Rand: d.rand, Key: func(group string) string {
			key := keyPlaceholder(s.keys)
			s.keys++
			s.setup = append(s.setup, d.fixture(group, key)...)
			return key
		}}
		if s.call = g.Call(cmd); s.keys == 0 {
			continue
		}
		tr := d.newTrial(s, path{context: multi}, 0) // nothing blocks in MULTI
		d.prepare(tr)
		if errorsIn(d.admin().pipeline(tr.request()...)...) == "" && len(tr.changedKeys(d.states(tr)[0])) > 0 {
			return s
		}
	}
	return nil
}

// fixture returns the calls that give a key a random initial state.
func (d *deployment) fixture(group, key string) []call {
	if group == "generic" {
		groups := []string{"string", "string", "hash", "list", "set", "sorted-set", "stream", "json", "bloom"}
		group = groups[d.rand.IntN(len(groups))]
	}
	lease, calls := call{"LEASE", key, "FOR", "3600000"}, commandgen.Populate(group, key)
	switch n := d.rand.IntN(8); {
	case n == 0:
		return nil
	case n <= 2:
		return []call{lease}
	case n <= 5 && calls[0][0] == "SET": // the long load time asks for an early refresh, which is a lease on a value
		return []call{{"LEASEFILL", key, "*", "VALUE", "10", "EX", "3600", "EARLY", "2000000000"}, lease}
	case n <= 4 && group == "hash":
		return append(calls, call{"HEXPIRE", key, "3600", "FIELDS", "2", "a", "b"})
	case n == 6:
		return append(calls, call{"EXPIRE", key, "3600"})
	}
	return calls
}

func keyPlaceholder(i int) string { return "<key" + strconv.Itoa(i) + ">" }
