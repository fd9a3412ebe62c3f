package value

import "math"

// A polygon is drawn on the map: its edges are straight where longitude and latitude are the axes,
// and do not cross the 180th meridian.

// Surround makes the shape a polygon. Its centre, which distances are from, is the mean of the
// corners on the sphere, so that corners near each other count as such wherever they are.
func (s *GeoShape) Surround(corners []GeoPoint) {
	var x, y, z float64
	for _, p := range corners {
		lon, lat := radians(p.Lon), radians(p.Lat)
		x += float64(math.Cos(lat) * math.Cos(lon))
		y += float64(math.Cos(lat) * math.Sin(lon))
		z += math.Sin(lat)
	}
	s.Corners = corners
	s.Center = GeoPoint{
		Lon: degrees(math.Atan2(y, x)),
		Lat: degrees(math.Atan2(z, math.Sqrt(float64(x*x)+float64(y*y)))),
	}
}

// surrounds tells whether a position is inside the polygon: a line from it to the east crosses an odd
// number of edges.
func (s *GeoShape) surrounds(p GeoPoint) (inside bool) {
	a := s.Corners[len(s.Corners)-1]
	for _, b := range s.Corners {
		if (a.Lat > p.Lat) != (b.Lat > p.Lat) {
			along := (p.Lat - a.Lat) / (b.Lat - a.Lat)
			if p.Lon < a.Lon+float64(along*(b.Lon-a.Lon)) {
				inside = !inside
			}
		}
		a = b
	}
	return inside
}

// frame is the smallest area with all corners in it.
func (s *GeoShape) frame() geoArea {
	f := geoArea{min: s.Corners[0], max: s.Corners[0]}
	for _, p := range s.Corners[1:] {
		f.min = GeoPoint{min(f.min.Lon, p.Lon), min(f.min.Lat, p.Lat)}
		f.max = GeoPoint{max(f.max.Lon, p.Lon), max(f.max.Lat, p.Lat)}
	}
	return f
}

// covers tells whether the cell and its neighbours hold all of a frame. They may not: the centre of a
// very wide polygon is far outside its frame, across the 180th meridian or near a pole.
// Unlike reaches, which chooses the size of cells as Redis does, it takes no neighbour from the other
// side of the map.
func (c geoCell) covers(f geoArea) bool {
	if c.bits>>(2*c.step) != 0 {
		return false // beyond the edge of the map
	}
	a := c.area()
	width, height := a.max.Lon-a.min.Lon, a.max.Lat-a.min.Lat
	return a.min.Lon-width <= f.min.Lon && f.max.Lon <= a.max.Lon+width &&
		a.min.Lat-height <= f.min.Lat && f.max.Lat <= a.max.Lat+height
}

// reachOf is how far the frame's corners are from the centre.
func (s *GeoShape) reachOf(f geoArea) (reach float64) {
	for _, p := range []GeoPoint{f.min, f.max, {f.min.Lon, f.max.Lat}, {f.max.Lon, f.min.Lat}} {
		reach = max(reach, s.Center.Distance(p))
	}
	return reach
}
