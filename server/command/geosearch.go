package command

import (
	"cmp"
	"math"
	"strings"
	"sync"

	"github.com/cachedserver/cached/server/value"
	"github.com/cachedserver/cached/server/value/radix"
)

func geoRadiusCommand(c *Call)    { c.searchRadius(true) }
func geoRadiusRO(c *Call)         { c.searchRadius(false) }
func geoRadiusByMember(c *Call)   { c.searchByMember(true) }
func geoRadiusByMemberRO(c *Call) { c.searchByMember(false) }

// geoSearch is one search: where, what of it, and what to do with it.
type geoSearch struct {
	c     *Call
	set   *openZSet
	shape value.GeoShape
	unit  float64 // metres

	form geoForm
	from bool // GEOSEARCH: FROMMEMBER or FROMLONLAT was given
	near bool // it was FROMMEMBER
	by   bool // BYRADIUS, BYBOX or BYPOLYGON was given

	order                         int // 1 ascending, -1 descending, 0 as found
	count                         int64
	any                           bool
	withCoord, withDist, withHash bool

	store     []byte // key to store to, if storing
	storing   bool
	storeDist bool
}

// geoForm is which options a command has.
type geoForm uint8

const (
	radiusForm geoForm = 1 << iota // STORE and STOREDIST with a key
	searchForm                     // shape and centre are options
	storeForm                      // the result is stored; STOREDIST is a word alone
)

func (c *Call) searchRadius(mayStore bool) {
	g := geoSearch{c: c}
	if mayStore {
		g.form = radiusForm
	}
	if !g.open(1) {
		return
	}
	var ok bool
	if g.shape.Center, ok = c.position(2); !ok || !g.radius(4) {
		return
	}
	g.run(6)
}

func (c *Call) searchByMember(mayStore bool) {
	g := geoSearch{c: c}
	if mayStore {
		g.form = radiusForm
	}
	if !g.open(1) {
		return
	}
	if g.set.there && (!g.centerOn(c.Args[2]) || !g.radius(3)) {
		return
	}
	g.run(5)
}

func geoSearchCommand(c *Call) {
	g := geoSearch{c: c, form: searchForm}
	if g.open(1) {
		g.run(2)
	}
}

func geoSearchStore(c *Call) {
	g := geoSearch{c: c, form: searchForm | storeForm, store: c.Args[1], storing: true}
	if g.open(2) {
		g.run(3)
	}
}

func (g *geoSearch) open(keyAt int) (ok bool) {
	g.set, ok = g.c.readZSet(g.c.Args[keyAt])
	return ok
}

// centerOn makes a member's position the centre.
func (g *geoSearch) centerOn(member []byte) (ok bool) {
	g.shape.Center, ok = g.set.point(member)
	if !ok {
		g.c.Out.Error(ErrNoPosition)
	}
	return ok
}

// radius reads a radius and its unit.
func (g *geoSearch) radius(i int) (ok bool) {
	r, ok := parseScore(g.c.Args[i])
	switch {
	case !ok:
		g.c.Out.Error(ErrRadius)
		return false
	case r < 0:
		g.c.Out.Error(ErrRadiusNegative)
		return false
	}
	g.unit, ok = g.c.geoUnit(i + 1)
	g.shape.Radius, g.shape.Box = r*g.unit, false
	return ok
}

// box reads width, height and their unit.
func (g *geoSearch) box(i int) (ok bool) {
	w, ok := parseScore(g.c.Args[i])
	if !ok {
		g.c.Out.Error(ErrWidth)
		return false
	}
	h, ok := parseScore(g.c.Args[i+1])
	if !ok {
		g.c.Out.Error(ErrHeight)
		return false
	}
	if w < 0 || h < 0 {
		g.c.Out.Error(ErrBoxNegative)
		return false
	}
	g.unit, ok = g.c.geoUnit(i + 2)
	g.shape.Width, g.shape.Height, g.shape.Box = w*g.unit, h*g.unit, true
	return ok
}

// polygon reads the number of corners, and them.
func (g *geoSearch) polygon(o *options) (ok bool) {
	n := o.int()
	switch {
	case o.err != "":
		return true
	case n < 3:
		o.fail(errGeoCorners(g.c.Args[0]))
		return true
	case n > int64(g.c.argc()-o.pos-1)/2:
		o.fail(ErrSyntax)
		return true
	}
	corners := make([]value.GeoPoint, n)
	for i := range corners {
		if corners[i], ok = g.c.position(o.pos + 1); !ok {
			return false
		}
		o.pos += 2
	}
	g.shape.Surround(corners)
	return true
}

// run reads the options from argument i on, searches and replies or stores.
func (g *geoSearch) run(i int) {
	if !g.options(i) || !g.check() {
		return
	}
	g.c.Budget.readOnly = !g.storing
	buffer := geoBuffers.Get().(*[1024]geoFound)
	found := g.search(buffer[:0])
	defer geoBuffers.Put(buffer)
	defer clear(buffer[:min(len(found), len(buffer))])
	found = g.best(found)
	if g.storing {
		g.storeFound(found)
		return
	}
	g.reply(found)
}

// options reads all options. Not ok: the error is replied.
func (g *geoSearch) options(i int) bool {
	c := g.c
	o := c.options(i)
	for o.next() {
		left := c.argc() - o.pos - 1
		switch {
		case o.is("WITHDIST"):
			g.withDist = true
		case o.is("WITHHASH"):
			g.withHash = true
		case o.is("WITHCOORD"):
			g.withCoord = true
		case o.is("ANY"):
			g.any = true
		case o.is("ASC"):
			g.order = 1
		case o.is("DESC"):
			g.order = -1
		case o.is("COUNT") && left >= 1:
			if g.count = o.int(); o.err == "" && g.count <= 0 {
				o.fail(ErrCountPositive)
			}
		case g.form == radiusForm && left >= 1 && (o.is("STORE") || o.is("STOREDIST")):
			g.storeDist = o.is("STOREDIST")
			g.store, g.storing = o.arg(), true
		case g.form&storeForm != 0 && o.is("STOREDIST"):
			g.storeDist = true
		case g.form&searchForm == 0:
			o.fail(ErrSyntax)
		default:
			if replied := g.where(&o, left); replied {
				return false
			}
		}
	}
	return !o.failed()
}

// where reads an option of centre or shape.
func (g *geoSearch) where(o *options, left int) (replied bool) {
	ok := true
	switch {
	case g.shape.Corners != nil:
		o.fail(ErrSyntax)
	case o.is("FROMMEMBER") && left >= 1 && (g.near || !g.from):
		g.from, g.near = true, true
		if member := o.arg(); g.set.there {
			ok = g.centerOn(member)
		}
	case o.is("FROMLONLAT") && left >= 2 && !g.near:
		g.from = true
		g.shape.Center, ok = g.c.position(o.pos + 1)
		o.pos += 2
	case o.is("BYRADIUS") && left >= 2 && !(g.by && g.shape.Box):
		g.by = true
		ok = g.radius(o.pos + 1)
		o.pos += 2
	case o.is("BYBOX") && left >= 3 && !(g.by && !g.shape.Box):
		g.by = true
		ok = g.box(o.pos + 1)
		o.pos += 3
	case o.is("BYPOLYGON") && left >= 1 && !g.from && !g.by:
		g.from, g.by, g.unit = true, true, 1
		ok = g.polygon(o)
	default:
		o.fail(ErrSyntax)
	}
	return !ok
}

// check refuses options that do not go together, and replies at once when there is
// nothing to search.
func (g *geoSearch) check() (goOn bool) {
	c := g.c
	switch search := g.form&searchForm != 0; {
	case g.storing && (g.withDist || g.withHash || g.withCoord):
		c.Out.Error(errGeoStore(g.form&storeForm != 0))
	case search && !g.from:
		c.Out.Error(errGeoFrom(c.Args[0]))
	case search && !g.by:
		c.Out.Error(errGeoBy(c.Args[0]))
	case g.any && g.count == 0:
		c.Out.Error(ErrAnyCount)
	case !g.set.there && g.storing:
		g.storeFound(nil)
	case !g.set.there:
		c.Out.Array(0)
	default:
		if g.count > 0 && g.order == 0 && !g.any {
			g.order = 1
		}
		return true
	}
	return false
}

// geoFound is a member inside the shape.
type geoFound struct {
	member   string
	score    float64
	distance float64 // metres from the centre
}

// geoBuffers holds the first matches of searches, so that most searches allocate little.
var geoBuffers = sync.Pool{New: func() any { return new([1024]geoFound) }}

// best sorts found and cuts it to COUNT.
func (g *geoSearch) best(found []geoFound) []geoFound {
	if g.order != 0 {
		radix.SortSlice(found, func(i int) uint64 {
			if g.order < 0 {
				return ^radix.FloatKey(found[i].distance)
			}
			return radix.FloatKey(found[i].distance)
		}, cmp.Compare[int])
	}
	if g.count > 0 && int64(len(found)) > g.count {
		found = found[:g.count]
	}
	return found
}

// geoSurplus is how many matches beyond twice COUNT are collected before the worst are dropped.
const geoSurplus = 4096

func (g *geoSearch) search(found []geoFound) []geoFound {
	var arena stringArena
	reserved, filter := 0, g.shape.Filter()
	limit := math.MaxInt
	if g.any {
		limit = int(min(g.count, math.MaxInt))
	}
	for from, to := range g.shape.Ranges {
		for m, score := range g.set.Ascend(g.set.Below(from, false)) {
			if score >= to || len(found) >= limit {
				break
			}
			if filter.Excludes(score) {
				continue
			}
			if d, ok := g.contains(value.PointOf(score)); ok {
				found = append(found, geoFound{arena.copy(m), score, d})
			}
			if len(found) > reserved {
				reserved++
				g.c.reserve(len(m) + perSliceElement)
			}
			if g.count > 0 && int64(len(found)-geoSurplus)/2 > g.count {
				found = g.best(found)
				for i := range found { // release the blocks of the dropped members
					found[i].member = strings.Clone(found[i].member)
				}
			}
		}
	}
	return found
}

// contains is GeoShape.Contains, but does not compute a distance that the search would not use.
func (g *geoSearch) contains(p value.GeoPoint) (distance float64, ok bool) {
	if g.shape.Box && g.order == 0 && !g.withDist && !g.storeDist {
		return 0, !g.shape.OutsideBox(p)
	}
	return g.shape.Contains(p)
}

func (g *geoSearch) reply(found []geoFound) {
	c := g.c
	extras := toInt(g.withDist) + toInt(g.withHash) + toInt(g.withCoord)
	c.Out.Array(len(found))
	for _, f := range found {
		if extras > 0 {
			c.Out.Array(1 + extras)
		}
		c.Out.BulkString(f.member)
		if g.withDist {
			c.distance(f.distance / g.unit)
		}
		if g.withHash {
			c.Out.Int(int64(f.score))
		}
		if g.withCoord {
			c.coordinates(value.PointOf(f.score))
		}
	}
}

func (g *geoSearch) storeFound(found []geoFound) {
	if growth := g.c.geoEstimate; growth != nil {
		*growth = g.c.sizeOf(g.set.key)/int64(max(g.set.len(), 1))*int64(len(found)) - g.c.sizeOf(g.store)
		return
	}
	member := func(i int) scoredMember {
		if g.storeDist {
			return scoredMember{found[i].member, found[i].distance / g.unit}
		}
		return scoredMember{found[i].member, found[i].score}
	}
	event := "georadiusstore"
	if g.form&storeForm != 0 {
		event = "geosearchstore"
	}
	g.c.storeZSet(g.store, len(found), member, event)
	// Redis has no polygons, rounds distances differently, and may break a tie for the last place differently.
	if g.shape.Corners != nil || g.storeDist || g.count > 0 {
		g.c.keepAsRestored(g.store)
	}
}
