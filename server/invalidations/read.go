package invalidations

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

// Query is what INVALIDATIONS asks.
type Query struct {
	Fresh bool // there is no cursor yet

	epoch, from uint64 // the cursor
	most        int
	block       time.Duration
	db          int
	viewer      namespace.Viewer
	prefixes    [][]byte // of keys; none: all
	tags        [][]byte // none: all
}

const (
	mostBlock   = time.Minute // that a reader waits at a time
	mostReplied = 1000        // entries in one answer
)

// Parse reads the arguments of INVALIDATIONS, asked in a database.
func Parse(args [][]byte, db int, viewer namespace.Viewer) (q Query, err error) {
	q = Query{Fresh: true, most: mostReplied, db: db, viewer: viewer}
	if len(args) > 0 && bytes.IndexByte(args[0], '-') > 0 {
		var ok bool
		if q.epoch, q.from, ok = parseCursor(args[0]); !ok {
			return q, command.ErrCursor
		}
		q.Fresh, args = false, args[1:]
	}
	for ; len(args) >= 2; args = args[2:] {
		n, isInt := protocol.ParseInt(args[1])
		switch word := strings.ToUpper(string(args[0])); {
		case word == "PREFIX":
			q.prefixes = append(q.prefixes, args[1])
		case word == "TAG":
			q.tags = append(q.tags, args[1])
		case word == "COUNT" && isInt && n > 0:
			q.most = int(min(n, mostReplied))
		case word == "BLOCK" && isInt && n >= 0:
			q.block = time.Duration(min(n, mostBlock.Milliseconds())) * time.Millisecond
			if n == 0 {
				q.block = mostBlock
			}
		default:
			return q, protocol.ErrSyntax
		}
	}
	if len(args) > 0 {
		return q, protocol.ErrSyntax
	}
	return q, nil
}

// parseCursor reads "epoch-number", both in hex.
func parseCursor(b []byte) (epoch, n uint64, ok bool) {
	e, num, found := bytes.Cut(b, []byte("-"))
	epoch, err1 := strconv.ParseUint(string(e), 16, 64)
	n, err2 := strconv.ParseUint(string(num), 16, 64)
	return epoch, n, found && err1 == nil && err2 == nil
}

// wants reports whether the reader gets a change. It removes the namespace from a tag.
func (q *Query) wants(ch *Change) bool {
	switch ch.Kind {
	case Key:
		begins := func(p []byte) bool { return bytes.HasPrefix(ch.Name, p) }
		return ch.DB == q.db && q.viewer.MayUse(q.db) && (len(q.prefixes) == 0 || slices.ContainsFunc(q.prefixes, begins))
	case Tag:
		var space []byte
		space, ch.Name = namespace.Split(ch.Name)
		is := func(t []byte) bool { return bytes.Equal(ch.Name, t) }
		return q.viewer.Scope().Reaches(string(space)) && (len(q.tags) == 0 || slices.ContainsFunc(q.tags, is))
	}
	return ch.DB < 0 || q.viewer.MayUse(ch.DB)
}

// Page is an answer: where the reader has come to, whether it has to forget all, and
// what it has to forget else.
type Page struct {
	epoch, from uint64
	gap         bool
	changes     []Change
}

// Read answers a query, and waits for changes if that was asked for.
func (r *Ring) Read(q Query) Page {
	till := time.NewTimer(max(q.block, 0))
	defer till.Stop()
	for {
		page, wake := r.take(&q)
		if wake == nil || q.block <= 0 {
			return page
		}
		q.from = page.from
		select {
		case <-wake:
		case <-till.C:
			q.block = 0
		}
	}
}

// take gathers what the reader wants. wake is closed when there may be more; nil: do not
// wait.
func (r *Ring) take(q *Query) (page Page, wake chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.arm()
	oldest := r.last - uint64(r.n) // number before the oldest entry
	if q.Fresh || q.epoch != r.epoch || q.from < oldest || q.from > r.last {
		return Page{epoch: r.epoch, from: r.last, gap: !q.Fresh}, nil
	}
	page = Page{epoch: q.epoch, from: q.from}
	lastFlush := max(r.flushed[q.db], r.flushed[-1])
	for page.from < r.last && len(page.changes) < q.most {
		ch := r.ring[(r.first+int(page.from-oldest))%len(r.ring)]
		page.from++

		// A later flush covers the key, and the database may have had another owner before it.
		superseded := ch.Kind == Key && page.from < lastFlush
		if !superseded && q.wants(&ch) {
			page.changes = append(page.changes, ch)
		}
	}
	if len(page.changes) > 0 || r.closed {
		return page, nil
	}
	if r.wake == nil {
		r.wake = make(chan struct{})
	}
	return page, r.wake
}

// Reply writes cursor, whether there is a gap, and kinds and names in turn.
func (p *Page) Reply(out *protocol.Writer) {
	cursor := strconv.AppendUint(nil, p.epoch, 16)
	cursor = strconv.AppendUint(append(cursor, '-'), p.from, 16)
	out.Array(3)
	out.Bulk(cursor)
	gap := int64(0)
	if p.gap {
		gap = 1
	}
	out.Int(gap)
	out.Array(2 * len(p.changes))
	for _, ch := range p.changes {
		out.BulkString(kindNames[ch.Kind])
		out.Bulk(ch.Name)
	}
}
