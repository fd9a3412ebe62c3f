package heap

import "slices"

// Marks is a set of the handles of one heap that were given out before a moment.
// Those given out later for the first time are in it by rule. A small set allocates
// nothing. A sparse one is a map, so that its size does not depend on the heap's. A larger set is a bitmap,
// which allocates each page when the first of its handles is added.
type Marks struct {
	pages []*marksPage
	limit uint32 // handles from here on are later

	// few[:count] holds the handles while pages is nil, because most savepoints change only a few keys.
	count uint32
	few   [8]uint32

	sparse map[uint32]struct{} // the handles beyond few while pages is nil
}

// maxSparse is the size from which a set is a bitmap.
const maxSparse = 512

// marksPage is a bit for each of pageHandles handles.
type marksPage [pageHandles / 64]uint64

const pageHandles = 1 << 14

// Begin makes the set empty and sets the moment: the heap has given out the handles
// below n.
func (m *Marks) Begin(n uint32) { *m = Marks{limit: n} }

// Set adds a handle.
func (m *Marks) Set(n uint32) {
	if n >= m.limit {
		return
	}
	if m.pages == nil {
		if int(m.count) < len(m.few) {
			m.few[m.count] = n
			m.count++
			return
		}
		if m.limit > pageHandles && len(m.sparse) < maxSparse {
			if m.sparse == nil {
				m.sparse = map[uint32]struct{}{}
			}
			m.sparse[n] = struct{}{}
			return
		}
		for _, earlier := range m.few {
			m.setBit(earlier)
		}
		// order: it is a set
		for earlier := range m.sparse {
			m.setBit(earlier)
		}
		m.sparse = nil
	}
	m.setBit(n)
}

func (m *Marks) setBit(n uint32) {
	if more := int(n/pageHandles) + 1 - len(m.pages); more > 0 {
		m.pages = append(m.pages, make([]*marksPage, more)...)
	}
	p := &m.pages[n/pageHandles]
	if *p == nil {
		*p = new(marksPage)
	}
	(*p)[n%pageHandles/64] |= 1 << (n % 64)
}

// Has tells whether a handle is in the set.
func (m *Marks) Has(n uint32) bool {
	if n >= m.limit {
		return true
	}
	if m.pages == nil {
		_, found := m.sparse[n]
		return found || slices.Contains(m.few[:m.count], n)
	}
	i := int(n / pageHandles)
	if i >= len(m.pages) {
		return false
	}
	p := m.pages[i]
	return p != nil && p[n%pageHandles/64]>>(n%64)&1 != 0
}
