package value

import "github.com/cachedserver/cached/server/value/tree"

// ListBuilder fills a new list by bulk construction. The result is the same as that of Push.
type ListBuilder struct {
	list    List
	pending *batch
}

// Begin makes the item an empty list.
func (b *ListBuilder) Begin(it Item, lim *Limits) { b.list, b.pending = NewList(it, lim), newBatch() }

// Add appends a copy of v. The list may not contain it until Flush.
func (b *ListBuilder) Add(v []byte) {
	if b.pending == nil || !b.pending.add(v, 0) {
		b.Flush()
		b.list.Push(false, v)
	}
}

// Flush stores the buffered elements, if there are any.
func (b *ListBuilder) Flush() {
	if b.pending != nil {
		b.list.build(b.pending)
		b.pending.release()
		b.pending = nil
	}
}

func (l *List) build(b *batch) {
	n, fitting := len(b.members), 0
	for b.key = b.key[:0]; fitting < n && l.lim.listFits(fitting, EmptyPacked+len(b.key)+len(b.member(fitting))); fitting++ {
		b.key = appendElem(b.key, b.member(fitting))
	}
	if fitting == n {
		splice(l.it, EmptyPacked, EmptyPacked, b.key, n)
		return
	}
	t := tree.NewSequence(l.it.Memory())
	t.Fill(n, b.member)
	becomeChunked(l.it, 1)
	saveCharged(l.it, &t, len(b.text)+n*listElement)
}
