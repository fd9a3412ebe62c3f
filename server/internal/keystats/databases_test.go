package keystats

import (
	"testing"

	"github.com/cachedserver/cached/server/stats"
)

func TestRecentRatesIncludeLookupsBeforeTheFirstSample(t *testing.T) {
	f := newFixture(t)
	f.o.Stats = stats.New(stats.Options{Databases: 16})
	f.get("missing")
	f.SampleDatabases()

	if list := f.databasesIn(nil); len(list) != 1 || list[0].Recent.Misses == 0 {
		t.Errorf("the miss is not counted: %+v", list)
	}
}
