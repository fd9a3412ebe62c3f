// Package load puts the keys of RDB files into running servers: cached, Redis, or all masters
// of a Redis Cluster.
//
// A Loader reads a file and makes one RESTORE of each key. A Target gathers such commands, sends
// them together to whoever has their slots, and sends again what a server was not ready for. A
// value that is too long for one command goes element by element. A Copier does the work of a
// Loader over several connections, for input that can be read only once.
//
// It leaves to others which files there are, and what else belongs to a backup.
package load

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/value"
)

// Loader puts the keys of files into a target.
type Loader struct {
	To      *Target
	Replace bool // keys that are there are overwritten; else they are left alone
	Own     bool // the target is cached, and takes what only cached knows of a key
	Valkey  bool // the target is Valkey, which takes no payload of Redis 7.4 or newer

	// Missing has keys of the read-through family, which the target would overwrite, left alone
	// where they are there, as others are without Replace.
	Missing bool

	// Functions has libraries of functions loaded that files hold, in the place of those of
	// their names.
	Functions bool

	// Long tells whether the value of a file's n-th key is too long for one command. nil: none is.
	Long func(n int) bool

	// Seen is called for each key; an error ends the loading. nil: nobody wants to know.
	Seen func() error

	Count Count

	payload []byte
	newer   *rdb.Converter // of a file that older servers do not read; nil: it is none
}

// Count is what became of the keys.
type Count struct {
	Keys      int64 // that were stored
	There     int64 // left alone, for the target has them
	Expired   int64 // left out
	Libraries int64
}

// Add adds up.
func (c *Count) Add(o Count) {
	c.Keys, c.There, c.Expired, c.Libraries = c.Keys+o.Keys, c.There+o.There, c.Expired+o.Expired, c.Libraries+o.Libraries
}

// File puts all keys of a file into the target.
func (l *Loader) File(rd *rdb.Reader) error {
	now := time.Now().UnixMilli()
	if rd.Version() > rdb.VersionFields {
		c, err := rdb.NewConverter()
		if err != nil {
			return err
		}
		defer c.Close()
		l.newer = c
	}
	rd.Aside.Hidden = func(db int, key, payload []byte) error { return l.hidden(db, key, payload, now) }
	for n := 0; ; n++ {
		e, err := rd.Next()
		switch {
		case err == io.EOF:
			return l.To.Flush()
		case err != nil:
			return fmt.Errorf("cannot read the file at byte %d: %w", rd.Offset(), err)
		case e.Function != nil:
			n--
			err = l.library(e.Function)
		case e.ExpireAt != 0 && e.ExpireAt <= now:
			l.Count.Expired++
			err = rd.Skip()
		default:
			err = l.key(rd, e, n)
		}
		if err == nil && l.Seen != nil && e.Function == nil {
			err = l.Seen()
		}
		if err == nil && l.To.full() {
			err = l.To.Flush()
		}
		if err != nil {
			return err
		}
	}
}

func (l *Loader) library(code []byte) error {
	if !l.Functions {
		return nil
	}
	l.Count.Libraries++
	if err := l.To.Flush(); err != nil { // the first key shows whether there are several masters
		return err
	}
	return l.To.AskMasters("FUNCTION", "LOAD", "REPLACE", string(code))
}

func (l *Loader) key(rd *rdb.Reader, e *rdb.Entry, n int) (err error) {
	if err := l.To.Select(e.DB); err != nil {
		return err
	}
	key := string(e.Key)
	switch _, held := e.Type.Kind(); {
	case !held:
		err = rd.PassOver()
	case l.Long != nil && l.Long(n):
		err = l.long(rd, e)
	case e.Lease != nil && l.Own:
		text := leased{lease: e.Lease}
		if err = rd.Value(&text); err == nil {
			l.restoreLeased(key, text.payload, true)
		}
	case l.newer != nil:
		if l.payload, err = l.newer.Payload(l.payload[:0], rd, e); errors.Is(err, rdb.ErrEmpty) {
			return nil
		} else if err == nil {
			err = l.restore(key, e.ExpireAt, rdb.VersionFields)
		}
	default:
		if l.payload, err = rd.Raw(l.payload[:0]); err == nil {
			err = l.restore(key, e.ExpireAt, rd.Version())
		}
	}
	if err != nil {
		return fmt.Errorf("key %q: %w", key, err)
	}
	return nil
}

// restore adds the command that makes a key of its payload.
func (l *Loader) restore(key string, expireAt int64, version int) error {
	if l.Valkey && rdb.Newer(l.payload) {
		p, err := rdb.Open(l.payload)
		if err != nil {
			return err
		}
		return l.inParts(key, expireAt, func(v rdb.Sink) error { return p.Read(rdb.Limits{}, v) }, nil)
	}
	out := &l.To.out
	out.Array(5 + bit(l.Replace))
	out.BulkString("RESTORE")
	out.BulkString(key)
	out.BulkInt(expireAt)
	out.Bulk(l.payload)
	out.BulkString("ABSTTL")
	if l.Replace {
		out.BulkString("REPLACE")
	}
	l.To.add(&command{about: about(key), slot: slotOf(key), done: func(r protocol.Reply, again bool) error {
		return l.restored(key, r, again, version)
	}})
	return nil
}

func (l *Loader) restored(key string, r protocol.Reply, again bool, version int) error {
	text := string(r.Str)
	switch {
	case r.Kind != protocol.ErrorKind:
	case strings.HasPrefix(text, "BUSYKEY") && again: // it was done the first time
	case strings.HasPrefix(text, "BUSYKEY"):
		l.Count.There++
		return nil
	case strings.Contains(text, "payload version"), strings.Contains(text, "Bad data format"):
		return fmt.Errorf("the server rejected %s: %s. The file uses RDB version %d, which the server may not support", about(key), text, version)
	default:
		return fmt.Errorf("the server rejected %s: %s", about(key), text)
	}
	l.Count.Keys++
	return nil
}

// leased takes the value of a key of the read-through family.
type leased struct {
	nowhere
	lease, payload []byte
}

func (l *leased) String(v []byte) error {
	l.payload = append(bytes.Clone(l.lease), v...)
	return nil
}

// hidden takes a key that only the read-through family sees: a value that may be served while it
// is loaded anew, or the answer that there is none. Whoever was loading it is gone.
func (l *Loader) hidden(db int, key, payload []byte, now int64) error {
	v, text, ok := value.ReadLease(payload)
	v.Unclaim()
	if !l.Own || !ok || v.Form != value.Filled && v.Form != value.Negative || v.End() <= now && v.End() != 0 {
		return nil
	}
	if err := l.To.Select(db); err != nil {
		return err
	}
	head := make([]byte, v.Len())
	v.Put(head)
	l.restoreLeased(string(key), append(head, text...), false)
	return nil
}

// restoreLeased adds the command that makes a key of the read-through family.
func (l *Loader) restoreLeased(key string, payload []byte, counts bool) {
	if l.Missing {
		l.To.out.Command("EVAL", leaseUnlessThere, "1", key, string(payload))
	} else {
		l.To.out.Command("LEASERESTORE", key, string(payload))
	}
	l.To.add(&command{about: about(key), slot: slotOf(key), done: func(r protocol.Reply, again bool) error {
		switch there := l.Missing && r.Int == 0 && !again; {
		case !counts:
		case there:
			l.Count.There++
		default:
			l.Count.Keys++
		}
		return failure(about(key), r)
	}})
}

const leaseUnlessThere = `if redis.call('EXISTS', KEYS[1]) == 1 then return 0 end
redis.call('LEASERESTORE', KEYS[1], ARGV[1])
return 1`

func about(key string) string { return "key " + strconv.Quote(key[:min(len(key), 100)]) }

func slotOf(key string) int { return int(protocol.Slot([]byte(key))) }

func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}

// nowhere is a sink that takes nothing.
type nowhere struct{}

var errKind = errors.New("the value in the file does not match its declared type")

func (nowhere) Begin(rdb.Kind, int) error         { return errKind }
func (nowhere) String([]byte) error               { return errKind }
func (nowhere) Element([]byte) error              { return errKind }
func (nowhere) Field([]byte, []byte, int64) error { return errKind }
func (nowhere) Member([]byte, float64) error      { return errKind }
func (nowhere) Stream(any) error                  { return errKind }
