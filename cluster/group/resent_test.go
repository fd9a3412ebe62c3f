package group_test

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/group"
)

// The follower's log keeps four entries. The leader's keeps all.
func TestAFollowerTakesEntriesAgainThatItHasDropped(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		transports, budgets := map[string]*bus.Transport{}, map[string]*group.Budget{}
		var all []*replica
		for _, n := range abc {
			all = append(all, l.open(n, 1, ids(abc...), func(o *group.Options) {
				transports[n], budgets[n] = o.Transport.(*bus.Transport), o.Budget
			}))
		}
		lead := l.leader(all)
		small := others(all, lead)[0]
		budgets[small.node].SetTotal(16 << 10)
		l.write(lead, 0, 50, 700)
		time.Sleep(time.Second)
		last, term, to := lead.Last(), lead.Term(), raft.ServerID(small.id)
		if small.TermOf(last-20) != 0 {
			t.Fatal("the follower has dropped nothing")
		}
		for name, c := range map[string]struct {
			prev, end, term, entryTerm uint64
			want                       bool
		}{
			"no entries":            {last - 30, last - 30, term, term, true},
			"dropped ones":          {last - 30, last - 20, term, term, true},
			"dropped and kept ones": {last - 30, last - 1, term, term, true},
			"up to its last":        {last - 30, last, term, term, true},
			"of an old leader":      {last - 30, last - 20, term - 1, term - 1, false},
			"others than it had":    {last - 30, last - 20, term, term + 1, false},
			"others than it has":    {last - 30, last, term, term + 1, false},
		} {
			args := &raft.AppendEntriesRequest{Term: c.term, PrevLogEntry: c.prev, PrevLogTerm: c.entryTerm}
			args.ProtocolVersion, args.ID, args.Addr = raft.ProtocolVersionMax, []byte(lead.id), []byte(lead.id)
			for at := c.prev + 1; at <= c.end; at++ {
				args.Entries = append(args.Entries, &raft.Log{Index: at, Term: c.entryTerm})
			}
			var resp raft.AppendEntriesResponse
			err := transports[lead.node].AppendEntries(to, raft.ServerAddress(to), args, &resp)
			if err != nil || resp.Success != c.want || small.Last() != last {
				t.Errorf("%s: success %t, %v; its log ends at %d of %d", name, resp.Success, err, small.Last(), last)
			}
		}
	})
}
