package value

import "math"

// GeoFilter rejects most positions outside a shape without trigonometry. It never rejects a position
// that the shape contains.
type GeoFilter struct {
	// The corners of a bounding box, as scores. Masking out one coordinate preserves the order of the other.
	low, high uint64
}

const (
	geoScoreEnd = 1 << (2 * geoSteps)
	geoLatBits  = 0x5555555555555555
)

// Filter returns the filter of the shape. It excludes nothing for a polygon, or for a shape that
// reaches the edge of the map.
func (s *GeoShape) Filter() GeoFilter {
	const margin = 1e-4 // degrees; well above both the grid spacing and rounding errors
	height, width := s.Radius, s.Radius
	if s.Box {
		height, width = s.Height/2, s.Width/2
	}
	dLat := degrees(height/earthRadius) + margin
	// By the haversine formula, sin(distance/2) >= cos(highest latitude) * sin(dLon/2).
	dLon := degrees(2*math.Asin(width/earthRadius/2/math.Cos(radians(math.Abs(s.Center.Lat)+dLat)))) + margin
	inside := math.Abs(s.Center.Lat)+dLat+margin < GeoLatMax && math.Abs(s.Center.Lon)+dLon+margin < GeoLonMax // false for NaN
	if s.Corners != nil || !inside {
		return GeoFilter{high: geoScoreEnd - 1}
	}
	return GeoFilter{
		low:  uint64(GeoPoint{s.Center.Lon - dLon, s.Center.Lat - dLat}.Score()),
		high: uint64(GeoPoint{s.Center.Lon + dLon, s.Center.Lat + dLat}.Score()),
	}
}

// Excludes reports whether the position with the given score is certainly outside the shape.
func (f GeoFilter) Excludes(score float64) bool {
	x := uint64(int64(score))
	lat, lon := x&geoLatBits, x&^geoLatBits
	return x < geoScoreEnd &&
		(lat < f.low&geoLatBits || lat > f.high&geoLatBits || lon < f.low&^geoLatBits || lon > f.high&^geoLatBits)
}
