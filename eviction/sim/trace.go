package sim

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
)

// Trace is a sequence of requests for keys. The keys' names are gone: keys
// are numbered in the order of their first appearance.
type Trace struct {
	// Name is the file's name without its directory and endings.
	Name string
	// Keys has the key of each request.
	Keys []uint32
	// Sizes has the size in bytes of each request's value.
	Sizes []uint32
	// TTLs has the seconds that a value lives once it is stored, 0 for ever;
	// nil if the trace has none.
	TTLs []uint32
	// Writes tells which requests store a value unasked; the others are
	// reads that store the value when they miss. Nil if all are reads.
	Writes []bool
	// Distinct is the number of keys.
	Distinct int

	// Times has the time of each request, in milliseconds since the start. It is nil if the trace has none.
	Times []int64
	// Ops has the kind of each request. If it is nil, all are OpDefault.
	Ops []Op
	// Warmup is the number of initial requests that results do not count.
	Warmup int
	// SampleRate is the share of all keys that a recording of cached trace contains. It is 0 for other traces.
	SampleRate float64
	// Notes are sentences about the trace's limitations, for the user.
	Notes []string

	missed   []bool  // by request of a recording: it missed on the server
	readBias float64 // a sample's reads divided by their expected number; 0 if unknown
}

// Progress is told now and then how many bytes of how many were read.
type Progress func(done, total int64)

// Open reads the trace in a file, compressed by gzip or not. Lines that start
// with # are skipped. It reads recordings of cached trace, the output of
// redis-cli MONITOR, and these forms:
//
//	key,size[,ttl-seconds,op]   op is g or get for a read, s or set for a write
//	key                         every value has one byte
//	first count 0 id            ARC's .lis: count blocks from first on
//
// The first line decides which form the file has. Columns may be divided by commas,
// semicolons, tabs or spaces, and stand in quotes. A header may name them, in any order.
func Open(path string, progress Progress) (*Trace, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("trace: %w", err)
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("trace: %w", err)
	}
	t, err := Read(&counted{r: f, total: st.Size(), progress: progress})
	if err != nil {
		return nil, fmt.Errorf("trace %s: %w", path, err)
	}
	t.Name = baseName(path)
	return t, nil
}

func baseName(path string) string {
	name := path[strings.LastIndexByte(path, '/')+1:]
	name, _, _ = strings.Cut(name, ".gz")
	for _, end := range []string{".csv", ".lis", ".txt"} {
		name = strings.TrimSuffix(name, end)
	}
	return name
}

// Limits of a line's length. The lines of MONITOR contain values.
const (
	maxLine        = 1 << 20
	maxMonitorLine = 1 << 30
)

// Read reads a trace in one of the forms that Open knows.
func Read(r io.Reader) (*Trace, error) {
	in, err := text(r)
	if err != nil {
		return nil, err
	}
	b := builder{trace: &Trace{}, keys: map[string]uint32{}, separators: separators}
	head, _ := in.Peek(in.Size()) //nolint:errcheck // the scanner reports read errors
	if err := failedMonitor(head); err != nil {
		return nil, err
	}
	if bytes.Count(head, []byte("\r")) > 1 && !bytes.Contains(head, []byte("\n")) {
		return nil, errors.New("the lines end with CR alone: save the file with LF or CRLF line endings")
	}
	limit := maxLine
	if hasMonitorLine(head) {
		b.form, limit = newMonitorLog(&b), maxMonitorLine
	}
	lines, n := bufio.NewScanner(in), 0
	lines.Buffer(make([]byte, 0, 1<<16), limit)
	for lines.Scan() {
		n++
		line := bytes.TrimSpace(lines.Bytes())
		if len(line) == 0 {
			continue
		}
		if err := b.line(line); err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("line %d: %w", n+1, err)
	}
	if len(b.trace.Keys) == 0 {
		return nil, errors.New("the trace contains no requests")
	}
	if t, ok := b.form.(*table); ok && t.timeUnit == 0 {
		if err := b.checkGuessedUnit(); err != nil {
			return nil, err
		}
	}
	if f, ok := b.form.(interface{ end() }); ok {
		f.end()
	}
	b.trace.Distinct = len(b.keys)
	return b.trace, nil
}

// builder turns lines into a trace.
type builder struct {
	trace *Trace
	keys  map[string]uint32
	form  form // nil: no line has shown it yet
	clock traceClock

	separators string // that may divide columns
}

// form is what the lines of a trace look like.
type form interface {
	// line adds the requests of a line, which is not empty.
	line(b *builder, line []byte) error
}

func (b *builder) line(line []byte) error {
	if facts, ok := bytes.CutPrefix(bytes.TrimPrefix(line, []byte(`"`)), []byte(RecordingMark)); ok {
		return b.recordingFacts(facts)
	}
	if line[0] == '#' {
		return nil
	}
	if b.form == nil {
		header, err := b.begin(line)
		if header || err != nil {
			return err
		}
	}
	return b.form.line(b, line)
}

// begin finds out the form by the first line, which may be a header and no request.
func (b *builder) begin(line []byte) (header bool, err error) {
	if sep, ok := bytes.CutPrefix(line, []byte("sep=")); ok && len(sep) == 1 { // Excel's hint for itself
		b.separators = string(sep)
		return true, nil
	}
	if string(line) == RecordingHeader {
		return false, fmt.Errorf("the recording's first line is missing: it starts with %q and has the sample rate", RecordingMark)
	}
	if isBlocks(line) {
		b.form = blocks{}
		return false, nil
	}
	t, header, err := newTable(line, b.separators)
	if err == nil {
		b.form, b.clock.unit = t, t.timeUnit
	}
	return header, err
}

func (b *builder) note(format string, args ...any) {
	b.trace.Notes = append(b.trace.Notes, fmt.Sprintf(format, args...))
}

// number returns the number of a key, which it assigns on first use.
func (b *builder) number(key []byte) uint32 {
	k, ok := b.keys[string(key)]
	if !ok {
		k = uint32(len(b.keys))
		b.keys[string(key)] = k
	}
	return k
}

func (b *builder) add(key []byte, size, ttl uint32, write bool) {
	t := b.trace
	t.Keys = append(t.Keys, b.number(key))
	t.Sizes = append(t.Sizes, size)
	t.TTLs = appendFrom(t.TTLs, len(t.Keys), ttl)
	t.Writes = appendFrom(t.Writes, len(t.Keys), write)
}

// appendFrom appends the nth value of a list that is nil until one is not zero: most traces
// have neither TTLs nor writes.
func appendFrom[T comparable](list []T, n int, v T) []T {
	var zero T
	if list == nil {
		if v == zero {
			return nil
		}
		list = make([]T, n-1, 2*n)
	}
	return append(list, v)
}

// blocks is the form of ARC's .lis files: first block, number of blocks, 0, number of the request.
type blocks struct{}

// maxBlocks bounds what one line may ask for: 32 MiB of the usual blocks.
const maxBlocks = 1 << 16

func isBlocks(line []byte) bool {
	f := bytes.Fields(line)
	return len(f) == 4 && string(f[2]) == "0" && len(bytes.Trim(bytes.Join(f, nil), "0123456789")) == 0
}

func (blocks) line(b *builder, line []byte) error {
	f := bytes.Fields(line)
	if len(f) < 2 {
		return fmt.Errorf("trace line %q is missing its second field, the number of blocks", line)
	}
	first, err := strconv.ParseUint(string(f[0]), 10, 64)
	if err != nil {
		return fmt.Errorf("the first field of the trace line (the starting block) must be a number, not %q", f[0])
	}
	count, err := strconv.ParseUint(string(f[1]), 10, 64)
	if err != nil || count > maxBlocks {
		return fmt.Errorf("invalid number of blocks %q: expected 0 to %d", f[1], maxBlocks)
	}
	var key [20]byte
	for i := range count {
		b.add(strconv.AppendUint(key[:0], first+i, 10), 1, 0, false)
	}
	return nil
}

// counted reports how much has been read.
type counted struct {
	r           io.Reader
	done, total int64
	progress    Progress
}

func (c *counted) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.done += int64(n)
	if c.progress != nil {
		c.progress(c.done, c.total)
	}
	return n, err
}
