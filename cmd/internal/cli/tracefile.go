package cli

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash"
	"math"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/cachedserver/cached/eviction/sim"
)

// traceFile writes a recording in the format that sim.RecordingMark describes.
type traceFile struct {
	file   *os.File
	zip    *gzip.Writer // nil if the file is not compressed
	out    *bufio.Writer
	mac    hash.Hash // nil if key names are recorded
	time   int64     // of the last event
	events int64
	err    error // of writing
}

// traceTotals are the contents of a recording's last line.
type traceTotals struct {
	reads, dropped int64
	missingNodes   int
}

func createTraceFile(path string, rate float64, names bool) (*traceFile, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, fmt.Errorf("cannot create the trace file: %w", err)
	}
	f := &traceFile{file: file, out: bufio.NewWriterSize(file, 64<<10)}
	if strings.HasSuffix(path, ".gz") {
		f.zip, _ = gzip.NewWriterLevel(file, gzip.BestSpeed) // the level is valid
		f.out.Reset(f.zip)
	}
	if !names {
		f.mac = hmac.New(sha256.New, []byte(rand.Text()))
	}
	fmt.Fprintf(f.out, "%s sample-rate=%g\n%s\n", sim.RecordingMark, rate, sim.RecordingHeader)
	return f, nil
}

// writeUntil writes the events up to a time, and returns the others. It sorts them if they come from several nodes.
func (f *traceFile) writeUntil(until int64, events []traceEvent, merge bool) (later []traceEvent) {
	if merge {
		slices.SortStableFunc(events, compareEvents)
	}
	n := 0
	for ; n < len(events) && events[n].time <= until; n++ {
		f.write(&events[n])
	}
	return slices.Delete(events, 0, n)
}

// usualOrder is assumed within one millisecond, where the true order across nodes is unknown.
var usualOrder = []string{"flush", "del", "miss", "set", "expire", "hit", "peek"}

func compareEvents(a, b traceEvent) int {
	if a.time != b.time {
		return cmp.Compare(a.time, b.time)
	}
	return slices.Index(usualOrder, a.op) - slices.Index(usualOrder, b.op)
}

func (f *traceFile) write(e *traceEvent) {
	var ttl int64
	if e.ttl > 0 {
		ttl = min(max((e.ttl+500)/1000, 1), math.MaxUint32)
	}
	f.time = max(f.time, e.time)
	f.events++
	_, f.err = fmt.Fprintf(f.out, "%d.%03d,%s,%d,%d,%s,%d,%d\n", f.time/1000, f.time%1000, f.keyOf(e), e.size, ttl, e.op, e.db, e.partition)
}

// keyOf returns a key's hash or its percent-encoded name, in a form that a spreadsheet does not evaluate.
func (f *traceFile) keyOf(e *traceEvent) string {
	if f.mac != nil {
		f.mac.Reset()
		f.mac.Write(binary.BigEndian.AppendUint64(nil, uint64(e.hash)))
		return "k" + hex.EncodeToString(f.mac.Sum(nil)[:8])
	}
	const longest = 4096
	name := url.PathEscape(e.key[:min(len(e.key), longest)])
	if len(e.key) > longest {
		name += fmt.Sprintf("/%x", sha256.Sum256([]byte(e.key)))
	}
	if strings.IndexAny(name, "=+-@") == 0 {
		return fmt.Sprintf("%%%02X%s", name[0], name[1:])
	}
	return name
}

// finish writes the last line and closes the file.
func (f *traceFile) finish(t traceTotals) error {
	fmt.Fprintf(f.out, "%s reads=%d dropped=%d missing-nodes=%d\n", sim.RecordingMark, t.reads, t.dropped, t.missingNodes)
	err := f.out.Flush()
	if f.zip != nil {
		err = cmp.Or(err, f.zip.Close())
	}
	return cmp.Or(err, f.file.Close())
}

func (f *traceFile) remove() error { return os.Remove(f.file.Name()) }
