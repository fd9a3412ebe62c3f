package migration

import (
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// No comparison runs here, as none does for a write shortly before the cutover.
func TestStoredDistancesAreCopiedFromTheSource(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	from, to := startRedis(t, newerServer(t, "Redis8")), startStandalone(t)
	source, target := dial(t, from), dial(t, to)
	migrate(t, from, to).await("caught up")
	for i := range 200 {
		source.run("GEOADD places %f %f place%d", 12+float64(i)/51, 36+float64(i)/53, i)
	}
	source.run("GEOSEARCHSTORE distances places FROMLONLAT 12.516222 39.475973 BYRADIUS 1000 MI STOREDIST")
	const read = "ZRANGE distances 0 -1 WITHSCORES"
	await(t, "the source's distances", func() bool { return target.run(read) == source.run(read) })
}
