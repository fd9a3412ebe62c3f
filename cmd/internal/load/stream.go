package load

import (
	"bufio"
	"bytes"
	"encoding/gob"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"

	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/server/rdb"
)

// longStream holds a stream that is sent in parts.
//
// Only RESTORE can create a pending ID whose entry was trimmed or deleted, and RESTORE cannot add
// to a key. The groups are therefore restored first, as a stream without entries, and the entries
// are appended afterwards. A file has them in the opposite order, so the entries wait in a
// temporary file.
type longStream struct {
	file    *os.File
	encoder *gob.Encoder

	first, top rdb.StreamID // of the entries
	meta       rdb.StreamMeta
	groups     []any // the parts for RESTORE

	group, consumer string
	restored        int                                // pending IDs in groups
	unowned         map[rdb.StreamID]rdb.StreamPending // of the group, beyond restoredPending
	claims          []claim
}

// claim is a pending ID that is created with XCLAIM.
type claim struct {
	group, consumer string
	rdb.StreamPending
}

// restoredPending keeps the RESTORE of the groups short. Further pending IDs are claimed one by
// one if their entries exist.
const restoredPending = 200_000

// Stream implements rdb.Sink.
func (v *longValue) Stream(part any) error {
	s := &v.stream
	switch p := part.(type) {
	case rdb.StreamEntry:
		return v.entry(p)
	case rdb.StreamMeta:
		s.meta = p
		part = rdb.StreamMeta{Added: p.Added} // XADD needs a last ID below all entries
	case rdb.StreamGroup:
		s.group, s.unowned = string(p.Name), map[rdb.StreamID]rdb.StreamPending{}
		part = rdb.StreamGroup{Name: bytes.Clone(p.Name), Last: p.Last, Read: max(p.Read, -1)}
	case rdb.StreamPending:
		if s.restored >= restoredPending && s.surelyHas(p.ID) {
			s.unowned[p.ID] = p
			return nil
		}
		s.restored++
	case rdb.StreamConsumer:
		s.consumer, p.Name = string(p.Name), bytes.Clone(p.Name)
		part = p
	case rdb.StreamOwned:
		if pending, ok := s.unowned[p.ID]; ok {
			s.claims = append(s.claims, claim{s.group, s.consumer, pending})
			return nil
		}
	}
	s.groups = append(s.groups, part)
	return nil
}

func (s *longStream) surelyHas(id rdb.StreamID) bool {
	return id.Compare(s.first) >= 0 && id.Compare(s.top) <= 0 && id.Compare(s.meta.Max) > 0
}

func (v *longValue) entry(e rdb.StreamEntry) error {
	s := &v.stream
	if s.top = e.ID; s.first == (rdb.StreamID{}) {
		s.first = e.ID
	}
	words := []string{idText(e.ID), strconv.Itoa(len(e.Fields))}
	for _, f := range e.Fields {
		words = append(words, string(f))
	}
	if len(words) > partWords { // too many for the script, so the entry gets its own part
		if err := v.end(); err != nil {
			return err
		}
	}
	return v.gather(words...)
}

// spool writes the words of one part to the temporary file.
func (s *longStream) spool(words []string) (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "cached-stream-"); err != nil {
			return fmt.Errorf("cannot create a temporary file for a long stream: %w. Set TMPDIR to a writable directory", err)
		}
		os.Remove(s.file.Name()) //nolint:errcheck // where an open file cannot be removed, close does it
		s.encoder = gob.NewEncoder(s.file)
	}
	if err := s.encoder.Encode(words); err != nil {
		return fmt.Errorf("cannot write a long stream to a temporary file: %w. Set TMPDIR to a directory with more space", err)
	}
	return nil
}

func (s *longStream) close() {
	if s.file != nil {
		s.file.Close()
		os.Remove(s.file.Name()) //nolint:errcheck // spool has usually removed it
	}
}

func (v *longValue) sendStream() error {
	s, key := &v.stream, v.key.Name
	groups, err := v.l.converted(v.key, s.readGroups)
	if err == nil {
		err = v.once("RESTORE", key, "0", string(groups))
	}
	if err == nil && s.file != nil {
		err = v.sendEntries()
	}
	if err == nil {
		err = v.do("XSETID", key, idText(s.meta.Last), "ENTRIESADDED", strconv.FormatUint(s.meta.Added, 10), "MAXDELETEDID", idText(s.meta.Max))
	}
	for _, c := range s.claims {
		if err != nil {
			break
		}
		err = v.do("XCLAIM", key, c.group, c.consumer, "0", idText(c.ID), "TIME", strconv.FormatInt(c.Delivered, 10),
			"RETRYCOUNT", strconv.FormatUint(c.Count, 10), "JUSTID", "FORCE")
	}
	return err
}

func (s *longStream) readGroups(to rdb.Sink) error {
	if err := to.Begin(rdb.Stream, 0); err != nil {
		return err
	}
	for _, part := range s.groups {
		if err := to.Stream(part); err != nil {
			return err
		}
	}
	return nil
}

func (v *longValue) sendEntries() error {
	if _, err := v.stream.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	for decoder := gob.NewDecoder(bufio.NewReader(v.stream.file)); ; {
		var words []string
		err := decoder.Decode(&words)
		switch {
		case err == io.EOF:
			return nil
		case err != nil:
			return fmt.Errorf("cannot read a long stream from its temporary file: %w", err)
		case words[1] == strconv.Itoa(len(words)-2): // a single entry
			err = v.once(slices.Concat([]string{"XADD", v.key.Name, words[0]}, words[2:])...)
		default:
			err = v.do(append([]string{"EVAL", addEntries, "1", v.key.Name}, words...)...)
		}
		if err != nil {
			return err
		}
	}
}

// once sends a RESTORE or XADD, which the target refuses if an earlier attempt has applied it.
func (v *longValue) once(words ...string) error {
	r, again, err := v.ask(words...)
	if again && errcode.Has(string(r.Str), "BUSYKEY", errcode.StaleStreamID) {
		return nil
	}
	return err
}

// addEntries adds entries to a stream: their IDs, how many words follow, and those. What is there
// was added by an earlier try.
const addEntries = `local last, at = '0-0', 1
if redis.call('EXISTS', KEYS[1]) == 1 then
  local newest = redis.call('XREVRANGE', KEYS[1], '+', '-', 'COUNT', 1)
  if newest[1] then last = newest[1][1] end
end
local function after(a, b)
  local ams, aseq = a:match('(%d+)-(%d+)')
  local bms, bseq = b:match('(%d+)-(%d+)')
  if #ams ~= #bms then return #ams > #bms end
  if ams ~= bms then return ams > bms end
  if #aseq ~= #bseq then return #aseq > #bseq end
  return aseq > bseq
end
while at <= #ARGV do
  local n = tonumber(ARGV[at + 1])
  if after(ARGV[at], last) then redis.call('XADD', KEYS[1], ARGV[at], unpack(ARGV, at + 2, at + 1 + n)) end
  at = at + 2 + n
end`

func idText(id rdb.StreamID) string {
	return strconv.FormatUint(id.Ms, 10) + "-" + strconv.FormatUint(id.Seq, 10)
}
