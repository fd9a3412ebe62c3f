package store

import "github.com/cachedserver/cached/server/store/heap"

// A snapshot pins a long string, so the first writer copies all of it. That is affordable once per snapshot,
// but every transaction has a savepoint of its own. A savepoint's pin therefore lets its own partition write
// in place, and keeps the old contents of the pages that are written. The pin belongs to the run, so it follows
// the value when the key is renamed.

// Span is the range [From, To) of a string's bytes.
type Span struct{ From, To int }

const (
	patchPage = 256
	// patchPageHeap is the Go heap of a kept page, including its map entry.
	patchPageHeap = patchPage + 32
)

// patch turns a pinned run back into the string that it held at a savepoint.
type patch struct {
	sn     *Snapshot
	pin    *Pin
	skip   int // bytes of key before the value in the run
	length int // of the value at the savepoint
	grown  int // length of the value in the run now; a patched value never shrinks
	pages  map[int]*[patchPage]byte
}

// newPatch pins the run of an entry for a savepoint.
func newPatch(sn *Snapshot, e entry) *patch {
	d := e.desc()
	p := &patch{sn: sn, skip: outside(e), length: d.length(), grown: d.length()}
	p.attach(d)
	return p
}

func (p *patch) attach(d desc) {
	d.share()
	p.pin = &Pin{ks: p.sn.ks, run: heap.Run(d.run())}
	p.sn.ks.pins.takeFor(p.pin.run, p)
}

func (p *patch) detach() {
	if p.pin.run != 0 {
		p.sn.ks.pins.forget(p.pin.run, p)
		p.pin.Release()
	}
}

// release unpins the run and frees the kept pages.
func (p *patch) release() {
	p.detach()
	n := int64(len(p.pages)) * patchPageHeap
	p.sn.charge(-n, -n)
	p.pages = nil
}

// current returns the bytes of the run that the value had at the savepoint, as they are now.
func (p *patch) current() []byte {
	return p.sn.ks.arena.Bytes(p.pin.run, p.skip+p.length)[p.skip:]
}

// keep copies the pages of a span that have not been kept yet.
func (p *patch) keep(span Span) {
	val, before := p.current(), len(p.pages)
	for i := span.From / patchPage; i*patchPage < min(span.To, p.length); i++ {
		if p.pages[i] != nil {
			continue
		}
		if p.pages == nil {
			p.pages = map[int]*[patchPage]byte{}
		}
		page := new([patchPage]byte)
		copy(page[:], val[i*patchPage:])
		p.pages[i] = page
	}
	n := int64(len(p.pages)-before) * patchPageHeap
	p.sn.charge(n, n)
}

// apply writes the kept pages into a value of the original length.
func (p *patch) apply(val []byte) {
	// order: the pages do not overlap
	for i, page := range p.pages {
		copy(val[i*patchPage:], page[:])
	}
}

// original returns the value at the savepoint. It is a copy if the run has been written to.
func (p *patch) original() []byte {
	val := p.current()
	if len(p.pages) > 0 {
		val = append([]byte(nil), val...)
		p.apply(val)
	}
	return val
}

// resizeForEdit is resize for a caller that will write the given spans. Without spans, it may write anything.
func (s *stripe) resizeForEdit(handle uint32, n int, spans []Span) {
	p := s.patchFor(s.heap.Bytes(handle), n, spans)
	if p == nil {
		s.resize(handle, n)
		return
	}
	for _, span := range spans {
		p.keep(span)
	}
	if n > p.grown { // the value may move to a longer run, and the patch moves with it
		p.detach()
		s.resize(handle, n)
		p.attach(entry(s.heap.Bytes(handle)).desc())
		p.grown = n
	}
}

// patchFor returns the patch that allows an edit of a pinned value in place, or nil if there is none. An edit
// that overwrites most of the value gets none either, because one copy of the run is cheaper than its pages.
func (s *stripe) patchFor(e entry, n int, spans []Span) *patch {
	if len(spans) == 0 || e[0]&isLarge == 0 || !e.desc().shared() || n < e.desc().length() {
		return nil
	}
	p := s.ks.pins.onlyPatch(heap.Run(e.desc().run()))
	if p == nil || s.number < p.sn.lo || s.number >= p.sn.hi {
		return nil
	}
	overwritten := 0
	for _, span := range spans {
		overwritten += max(min(span.To, p.length)-span.From, 0)
	}
	if overwritten > p.grown/2 {
		return nil
	}
	return p
}
