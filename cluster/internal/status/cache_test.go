package status

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/cachedserver/cached/cluster/meta"
)

// cacheInput adds a cache partition to healthyInput for each list of replicas. The letters A to C stand for voters on
// the nodes n0 to n2, and a to c for kept learners. The first replica leads.
func cacheInput(t *testing.T, partitions ...string) Input {
	in := healthyInput(t)
	s := in.State
	s.Cache = meta.Cache{First: len(s.Partitions), Databases: []int{1}}
	for _, letters := range partitions {
		part, led := &meta.Partition{Cache: true, Epoch: 1, RecordsKnown: true}, GroupAccount{Partition: len(s.Partitions), Epoch: 1}
		for i, letter := range letters {
			r := meta.Replica{Node: s.NodeIDs()[unicode.ToLower(letter)-'a'], Generation: uint64(i + 1), Lineage: 1, Cache: true, Kept: unicode.IsLower(letter)}
			if unicode.IsUpper(letter) {
				r.Role = meta.Voter
			}
			part.Replicas = append(part.Replicas, r)
			led.Others = append(led.Others, PeerAccount{Generation: r.Generation, CaughtUp: r.Role == meta.Voter})
		}

		leader := in.Accounts[part.Replicas[0].Node]
		leader.Led = append(leader.Led, led)
		s.Partitions, in.Accounts[part.Replicas[0].Node] = append(s.Partitions, part), leader
	}
	return in
}

func TestCacheRiskIsTheWorstSecondFailure(t *testing.T) {
	for name, c := range map[string]struct {
		partitions []string // repeated four times
		down       meta.NodeID
		want       CacheRisk
	}{
		"healthy":          {[]string{"AB", "BA", "AC", "BC"}, "", CacheRisk{Failures: 2, Share: 0.5}},
		"not fenced yet":   {[]string{"AB", "AC", "AC", "BC"}, "n2", CacheRisk{Failures: 1, Share: 0.5}},
		"fenced":           {[]string{"AB", "AB", "Ac", "Bc"}, "n2", CacheRisk{Failures: 1, Share: 0.25}},
		"rebuilt":          {[]string{"AB", "AB", "BA", "BA"}, "n2", CacheRisk{Failures: 1}},
		"resyncing":        {[]string{"Ab", "Ac", "Ac", "BC"}, "", CacheRisk{Failures: 1, Share: 0.75}},
		"a single replica": {[]string{"A", "A", "B", "C"}, "", CacheRisk{Failures: 1, Share: 0.5}},
	} {
		in := cacheInput(t, slices.Repeat(c.partitions, 4)...)
		delete(in.Accounts, c.down)
		if got := Build(in).Status().Cache.Risk; !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestCacheRiskNamesTheDatabasesWithRecordsAtRisk(t *testing.T) {
	in := cacheInput(t, slices.Repeat([]string{"Ac", "AB"}, 8)...)
	in.State.Cache.Databases = []int{1, 2, 3}
	parts := in.State.CachePartitions()
	parts[0].RecordDatabases, parts[1].RecordDatabases = []int{2}, []int{3}
	if got := Build(in).Status().Cache.Risk.Databases; !slices.Equal(got, []int{2}) {
		t.Errorf("got %v, want only database 2", got)
	}
}

func TestAKeptLearnerOnAnUnreachableNodeIsNoResync(t *testing.T) {
	in := cacheInput(t, "Ac")
	if st := Build(in).Status(); len(st.Moves) != 1 {
		t.Errorf("the node is reachable, but the moves are %+v", st.Moves)
	}

	delete(in.Accounts, "n2")
	st := Build(in).Status()
	if len(st.Moves) != 0 || st.Cache.Healthy != 0 || st.State != statusDegraded {
		t.Errorf("the state is %s, with the moves %+v and the cache %+v", st.State, st.Moves, st.Cache)
	}
	if got := fmt.Sprint(st.Problems); len(st.Problems) != 1 || !strings.Contains(got, "start n2 if it is not running") {
		t.Errorf("got the problems %s", got)
	}
}
