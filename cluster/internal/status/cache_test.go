package status

import (
	"reflect"
	"slices"
	"testing"
	"unicode"

	"github.com/cachedserver/cached/cluster/meta"
)

// cacheInput adds a cache partition to healthyInput for each list of replicas. The letters A to C stand for voters on
// the nodes n0 to n2, and a to c for learners. The first replica leads.
func cacheInput(t *testing.T, partitions ...string) Input {
	in := healthyInput(t)
	s := in.State
	s.Cache = meta.Cache{First: len(s.Partitions), Databases: []int{1}}
	for _, letters := range partitions {
		part, led := &meta.Partition{Cache: true, Epoch: 1}, GroupAccount{Partition: len(s.Partitions), Epoch: 1}
		for i, letter := range letters {
			r := meta.Replica{Node: s.NodeIDs()[unicode.ToLower(letter)-'a'], Generation: uint64(i + 1), Lineage: 1, Cache: true}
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
