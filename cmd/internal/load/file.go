package load

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/value"
)

// FileOptions say what File takes from a file besides its ordinary keys.
type FileOptions struct {
	ReadThrough bool // keep the tags and times of read-through values; otherwise they become strings

	Library func(code string) error              // if not nil, is called for each function library
	Admit   func(db int) error                   // if not nil, can stop the load before a key of a database is stored
	Seen    func(key retention.Key, stored bool) // if not nil, is called for each key
}

// File stores the unexpired keys of the chosen databases of a file.
func (l *Loader) File(rd *rdb.Reader, o FileOptions) error {
	now := time.Now().UnixMilli()
	if o.ReadThrough {
		rd.Aside.Hidden = func(db int, key, payload []byte) error {
			return l.hidden(Key{DB: db, Name: string(key)}, payload, now)
		}
	}
	for {
		e, err := rd.Next()
		stored, isInteger := false, rd.IsInteger() // before the value is read
		switch {
		case l.ctx.Err() != nil:
			return context.Cause(l.ctx)
		case err == io.EOF:
			return nil
		case err != nil:
			return fmt.Errorf("cannot read the file at byte %d: %w", rd.Offset(), err)
		case e.Function != nil && o.Library != nil:
			err = o.Library(string(e.Function))
		case e.Function != nil:
		case !l.o.Databases.Has(e.DB):
			err = rd.Skip()
		case e.ExpireAt != 0 && e.ExpireAt <= now:
			l.expired++
			err = rd.Skip()
		default:
			_, stored = e.Type.Kind()
			err = l.fileKey(rd, e, o)
		}
		if err == nil && o.Seen != nil && e.Function == nil {
			o.Seen(l.o.Databases.Describe(KeyOf(e), e.Type, isInteger), stored)
		}
		if err != nil {
			return err
		}
	}
}

func (l *Loader) fileKey(rd *rdb.Reader, e *rdb.Entry, o FileOptions) (err error) {
	if o.Admit != nil {
		if err := o.Admit(e.DB); err != nil {
			return err
		}
	}

	key := KeyOf(e)
	switch _, supported := e.Type.Kind(); {
	case !supported:
		err = rd.PassOver()
	case e.Lease != nil && o.ReadThrough:
		lease, _, _ := value.ReadLease(e.Lease)
		err = l.LeasedEntry(key, rd, e, lease)
	default:
		err = l.Entry(key, rd, e)
	}
	if err == nil || l.ctx.Err() != nil { // the error of a batch names its own key
		return context.Cause(l.ctx)
	}
	return fmt.Errorf("key %q: %w", key.Name, err)
}

// hidden stores a key that only the read-through commands see, if it is still of use.
func (l *Loader) hidden(key Key, payload []byte, now int64) error {
	lease, text, ok := value.ReadLease(payload)
	lease.Unclaim()
	if !ok || !l.o.Databases.Has(key.DB) || lease.Form != value.Filled && lease.Form != value.Negative || lease.End() <= now && lease.End() != 0 {
		return nil
	}
	return l.Leased(key, lease, text)
}

// Library stores a function library, and replaces one with the same name.
func (l *Loader) Library(code string) error {
	l.libraries++
	return l.to.AskMasters("FUNCTION", "LOAD", "REPLACE", code)
}
