package persist

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// Reading is how a file is read into a keyspace.
type Reading struct {
	Keyspace *store.Keyspace
	Keys     *atrest.Ring // that files may be encrypted with; nil: with none
	Packing  rdb.Packing
	Limits   rdb.Limits
	Now      int64                   // ms: keys that expired by then are passed over
	Room     func() error            // called now and then under no lock: evicts
	Library  func(code []byte) error // takes functions; nil: none may come
	Progress *Progress               // may be nil

	// Origin is set when a file was read: a replica's place in its master's history.
	Origin  Origin
	Part    string       // which part of a cluster's data the file is; "": all
	LeftOut *rdb.LeftOut // keys of types that cached does not have
}

// Progress tells how far a reading is. Any goroutine may look.
type Progress struct {
	Began                atomic.Int64 // ms since the epoch
	Total, Done          atomic.Int64 // bytes
	Keys, Expired, Empty atomic.Int64
	LeftOut              atomic.Int64 // keys of types that cached does not have

	sourceMajor atomic.Int64 // see Disk.SourceMajor
}

// roomEach is after how many keys room is made.
const roomEach = 64

// File reads a file. What was read before a fault stays.
func (r *Reading) File(ctx context.Context, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return inFile(path, err)
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil {
		r.Progress.Total.Store(info.Size())
	}
	in, err := r.Keys.NewReader(f, path)
	if err == nil {
		err = r.From(ctx, in)
	}
	if err != nil {
		return inFile(path, err)
	}
	return nil
}

// From reads what a file holds.
func (r *Reading) From(ctx context.Context, in io.Reader) error {
	rd, err := rdb.NewReader(in, r.Limits)
	if err != nil {
		return err
	}
	db := r.Keyspace.View()
	rd.Aside = rdb.Aside{Ledger: r.ledger, Hidden: func(n int, key, payload []byte) error { return r.hidden(db, n, key, payload) }}
	l := rdb.Loader{DB: db, Packing: r.Packing}
	for n := 0; ; n++ {
		e, err := rd.Next()
		r.Progress.Done.Store(rd.Offset())
		switch {
		case err == io.EOF:
			r.Origin, r.Part, r.LeftOut = originOf(rd), rd.Aux(auxPart), rd.LeftOut()
			r.Progress.sourceMajor.Store(sourceMajorOf(rd))
			return nil
		case err != nil:
			return atByte(rd.Offset(), "", err)
		case ctx.Err() != nil:
			return ctx.Err()
		}
		if err := r.entry(&l, rd, e, n); err != nil {
			return atByte(rd.Offset(), " ("+entryName(e)+")", err)
		}
	}
}

// atByte adds to err the position in a snapshot at which it occurred.
func atByte(offset int64, entry string, err error) error {
	switch {
	case errors.Is(err, rdb.ErrChecksum): // it covers the whole file
		return err
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errtext.Reword(err, "the data ends unexpectedly at byte %d%s", offset, entry)
	}
	return fmt.Errorf("at byte %d%s, %w", offset, entry, err)
}

// entryName describes e in an error message.
func entryName(e *rdb.Entry) string {
	if e.Function != nil {
		return "function library"
	}
	return "key " + strconv.Quote(string(e.Key[:min(len(e.Key), 100)]))
}

// inFile reports that err prevents loading the file at path. It names the file only once.
func inFile(path string, err error) error {
	var pathErr *os.PathError
	if errors.As(err, &pathErr) && pathErr.Path == path || errors.Is(err, atrest.ErrKey) {
		return fmt.Errorf("cannot load a data file: %w", err)
	}
	return fmt.Errorf("cannot load the data file %s: %w", path, err)
}

// errFewDatabases marks a load that failed because of a setting, not because the file is damaged.
var errFewDatabases = errors.New("raise the databases setting")

func (r *Reading) entry(l *rdb.Loader, rd *rdb.Reader, e *rdb.Entry, n int) error {
	switch _, held := e.Type.Kind(); {
	case e.Function != nil && r.Library == nil:
		return errors.New("no function loader is configured (internal error)")
	case e.Function != nil:
		return r.Library(e.Function)
	case e.ExpireAt != 0 && e.ExpireAt < r.Now && !r.outlives(e):
		r.Progress.Expired.Add(1)
		return rd.Skip()
	case !held:
		r.Progress.LeftOut.Add(1)
		return rd.PassOver()
	case e.DB >= l.DB.Databases():
		return fmt.Errorf("the key is in database %d, but this node has only %d databases; %w", e.DB, l.DB.Databases(), errFewDatabases)
	}
	if r.Room != nil && (n%roomEach == 0 || r.Keyspace.Over() > 0) {
		if err := r.Room(); err != nil {
			return err
		}
	}
	l.DB.Select(e.DB)
	l.DB.Begin(r.Now, false)
	err := l.Load(rd, e)
	if errors.Is(err, rdb.ErrEmpty) {
		r.Progress.Empty.Add(1)
		return nil
	}
	r.Progress.Keys.Add(1)
	return err
}

// outlives tells whether a value of the read-through family is kept beyond its TTL.
func (r *Reading) outlives(e *rdb.Entry) bool {
	l, _, ok := value.ReadLease(e.Lease)
	return ok && l.End() > r.Now
}

// ledger takes over the state of leases and tags. Its numbers are those of all
// partitions: too much may be invalidated, never too little.
func (r *Reading) ledger(state []byte) error {
	return r.Keyspace.AdoptLedger(state)
}

// hidden takes a key that only the read-through family sees.
func (r *Reading) hidden(db *store.DB, n int, key, payload []byte) error {
	l, _, ok := value.ReadLease(payload)
	if !ok || n >= db.Databases() || l.End() <= r.Now && l.End() != 0 {
		return nil
	}
	db.Select(n)
	db.Begin(r.Now, false)
	db.LockKey(key)
	defer db.Unlock()
	db.RestoreLeased(key, payload)
	return nil
}
