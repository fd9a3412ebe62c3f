package value

import (
	"math"
	"math/rand/v2"
	"testing"
)

func TestGeoFilterKeepsPositionsOnTheBoundary(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	near := func(x, limit float64) float64 { return clamp(x+math.Ldexp(r.NormFloat64()*limit, -r.IntN(26)), limit) }
	for range 100_000 {
		center := GeoPoint{(2*r.Float64() - 1) * GeoLonMax, (2*r.Float64() - 1) * GeoLatMax}
		score := GeoPoint{near(center.Lon, GeoLonMax), near(center.Lat, GeoLatMax)}.Score()
		p := PointOf(score)
		for _, s := range []GeoShape{
			{Center: center, Radius: center.Distance(p)},
			{Center: center, Box: true, Height: 2 * latDistance(center, p), Width: 2 * GeoPoint{center.Lon, p.Lat}.Distance(p)},
		} {
			if s.Filter().Excludes(score) {
				t.Fatalf("the filter of %+v excludes %v", s, p)
			}
		}
	}
	if s := (GeoShape{Radius: 1000}); !s.Filter().Excludes(GeoPoint{Lon: 0.01}.Score()) {
		t.Error("the filter of a 1000 m circle keeps a position 1112 m away")
	}
}
