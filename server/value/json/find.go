package json

import (
	"cmp"
	"errors"
	"slices"
)

// ErrWork is of a path that looks at the same values again and again.
var ErrWork = errors.New("the JSON path is too expensive to evaluate, because it visits too many values; use a more specific path")

// search is one look for the values at a path.
type search struct {
	d    *Document
	left int // how many values may still be looked at
	err  error
}

// search begins one. Each value may be looked at some times, which one ".." never exceeds.
func (d *Document) search() *search { return &search{d: d, left: 1<<18 + 4*d.Len()} }

// maxPlaces is how many places Find returns at most.
const maxPlaces = 1 << 20

// Find appends the places of all values at a path, each once.
func (d *Document) Find(places []Place, path *Path) ([]Place, error) {
	err := d.Visit(path, func(p Place) bool {
		places = append(places, p)
		return len(places) <= maxPlaces
	})
	if len(places) > maxPlaces {
		err = ErrWork
	}
	return once(places), err
}

// Visit calls visit for each value at a path, as long as it returns true. A value that its
// container has at hand comes before those that lie deeper; one may come twice.
func (d *Document) Visit(path *Path, visit func(Place) (more bool)) error {
	s := d.search()
	s.walk(d.Root(), path.steps, visit)
	return s.err
}

// First finds the first value at a path.
func (d *Document) First(path *Path) (p Place, found bool, err error) {
	s := d.search()
	d.first(s, d.Root(), path.steps, func(at Place) { p, found = at, true })
	return p, found, s.err
}

func (d *Document) first(s *search, p Place, steps []step, found func(Place)) {
	s.walk(p, steps, func(at Place) bool {
		found(at)
		return false
	})
}

// once returns places without those that are there twice, in the same order.
func once(places []Place) []Place {
	if len(places) < 2 {
		return places
	}
	sorted := slices.Clone(places)
	slices.SortFunc(sorted, Place.compare)
	if len(slices.CompactFunc(sorted, Place.same)) == len(places) {
		return places
	}
	seen := map[[2]int]bool{}
	return slices.DeleteFunc(places, func(p Place) bool {
		at := [2]int{p.elem, p.from}
		twice := seen[at]
		seen[at] = true
		return twice
	})
}

func (p Place) compare(q Place) int {
	return cmp.Or(cmp.Compare(p.elem, q.elem), cmp.Compare(p.from, q.from))
}
func (p Place) same(q Place) bool { return p.compare(q) == 0 }

// Outermost returns places, sorted, without those that lie within another.
func (d *Document) Outermost(places []Place) []Place {
	slices.SortFunc(places, Place.compare)
	end, text := 0, 0 // of the last one that stays: the element and where in it
	return slices.DeleteFunc(places, func(p Place) bool {
		if p.elem < end || p.elem == end && p.from < text {
			return true
		}
		if e := d.element(p.elem); e.open() {
			end, text = p.elem+e.all(), 0
		} else {
			end, text = p.elem, p.end(e)
		}
		return false
	})
}

// walk visits the values to which steps lead from p, and tells whether to go on.
func (s *search) walk(p Place, steps []step, visit func(Place) bool) (more bool) {
	if s.left--; s.left < 0 {
		s.err = ErrWork
		return false
	}
	if len(steps) == 0 {
		return visit(p)
	}
	kind := s.d.Kind(p)
	if kind != '{' && kind != '[' {
		return true
	}
	st, rest := &steps[0], steps[1:]
	if !s.step(p, kind == '{', st, func(part Place) bool { return s.walk(part, rest, visit) }) {
		return false
	}
	if st.deep {
		more = true
		s.d.Each(p, func(_ []byte, part Place) bool {
			more = s.walk(part, steps, visit)
			return more
		})
		return more
	}
	return true
}

// step visits the parts of a container that a step leads to.
func (s *search) step(p Place, object bool, st *step, visit func(Place) bool) (more bool) {
	more = true
	switch st.what {
	case byName:
		for i := 0; object && more && i < len(st.names); i++ {
			s.left -= s.d.opened(p)
			if part, found := s.d.Member(p, st.names[i]); found {
				more = visit(part)
			}
		}
	case byIndex, bySlice:
		if !object {
			return s.indexes(p, st, visit)
		}
	default:
		s.d.Each(p, func(_ []byte, part Place) bool {
			if st.what == all || st.filter.holds(s, part) {
				more = visit(part)
			}
			return more && s.err == nil
		})
	}
	return more && s.err == nil
}

// opened returns how many parts an opened container has, and 0 for others, which are short.
func (d *Document) opened(p Place) int {
	if e := d.element(p.elem); e.open() {
		return e.parts()
	}
	return 0
}

func (s *search) indexes(p Place, st *step, visit func(Place) bool) (more bool) {
	n := s.d.Parts(p)
	if st.what == byIndex {
		for _, i := range st.index {
			s.left -= s.d.opened(p) / 8
			if i < 0 {
				i += n
			}
			if i >= 0 && i < n && !visit(s.d.Part(p, i)) {
				return false
			}
		}
		return true
	}
	from, to := st.slice.bounds(n)
	i := 0
	more = true
	if from < to {
		s.d.Each(p, func(_ []byte, part Place) bool {
			if i >= from && (i-from)%st.slice.step == 0 {
				more = visit(part)
			}
			i++
			return more && i < to
		})
	}
	return more
}

// bounds returns the part of an array of n that a slice is.
func (s *slice) bounds(n int) (from, to int) {
	clamp := func(i int) int {
		if i < 0 {
			i += n
		}
		return min(max(i, 0), n)
	}
	return clamp(s.from), clamp(s.to)
}
