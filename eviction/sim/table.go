package sim

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/internal/keyuse"
)

// table is a trace with a request a line, in columns or as a key alone.
type table struct {
	columns             // which column is what
	csv     *csv.Reader // reads input; nil: a line is a key
	input   bytes.Reader
}

// columns are the places of what is known; -1: it is not there.
type columns struct {
	key, size, ttl, op, time int
	timeUnit                 float64 // see traceClock
}

// inOrder are the columns of a table without a header.
var inOrder = columns{key: 0, size: 1, ttl: 2, op: 3, time: -1}

// separators may divide columns; the first one that a line shows does.
const separators = "\t;, "

// newTable finds out what divides the columns of a table, and whether its first line is a
// header. A separator counts only if a header or a size shows it: keys may contain it.
func newTable(line []byte, separators string) (t *table, header bool, err error) {
	var malformed error
	for _, sep := range separators {
		t = &table{}
		t.csv = csv.NewReader(&t.input)
		t.csv.Comma, t.csv.FieldsPerRecord, t.csv.ReuseRecord = sep, -1, true
		t.csv.TrimLeadingSpace = sep != '\t' // it would skip the empty columns between tabs
		fields, err := t.split(line)
		if err != nil {
			malformed = err
			continue
		}
		if t.columns, header, err = named(fields); header {
			return t, true, err
		}
		t.columns = inOrder
		if len(fields) > 1 && (isNumeric(fields[1]) || sep == ',' || sep != ' ' && len(fields[1]) == 0) {
			return t, false, nil
		}
	}
	if malformed != nil && bytes.ContainsAny(line, separators) {
		return nil, false, malformed
	}
	return &table{columns: columns{key: 0, size: -1, ttl: -1, op: -1, time: -1}}, false, nil
}

// names are what people call the columns, in small letters and without what stands between words.
var names = struct{ key, size, ttl, op []string }{
	key:  []string{"key", "id", "keyid", "objectid", "objid"},
	size: []string{"size", "bytes", "sizebytes", "valuesize", "objectsize", "objsize"},
	ttl:  []string{"ttl", "ttlseconds", "expiry", "expire"},
	op:   []string{"op", "operation", "command", "cmd"},
}

// named reads a header: a line that names a column of keys, and has no number.
func named(fields []string) (c columns, header bool, err error) {
	titles := make([]string, len(fields))
	for i, f := range fields {
		titles[i] = strings.ToLower(strings.NewReplacer(" ", "", "_", "", "-", "").Replace(f))
	}
	find := func(names []string) int {
		return slices.IndexFunc(titles, func(title string) bool { return slices.Contains(names, title) })
	}
	c = columns{key: find(names.key), size: find(names.size), ttl: find(names.ttl), op: find(names.op)}
	c.time, c.timeUnit = timeColumn(titles)
	if c.key < 0 || slices.ContainsFunc(fields, isNumeric) {
		return c, false, nil
	}
	if i := slices.IndexFunc(titles, func(title string) bool { return strings.Contains(title, "size") }); c.size < 0 && i >= 0 {
		return c, true, fmt.Errorf("column %q: if this column holds sizes, rename it to \"size\" and give the sizes in bytes", fields[i])
	}
	return c, true, nil
}

func (t *table) line(b *builder, line []byte) error {
	fields, err := t.split(line)
	if err != nil {
		return err
	}
	if t.csv == nil && len(b.trace.Keys) == 1 {
		if other, _, err := newTable(line, strings.ReplaceAll(b.separators, " ", "")); err == nil && other.csv != nil {
			return errors.New("this line has several columns, but the first line has only one. If the first line is a title, remove it. If keys contain separators, put the keys in quotes")
		}
	}
	key := cell(fields, t.key)
	if len(key) == 0 {
		if strings.Join(fields, "") == "" {
			return nil // an empty row of a spreadsheet
		}
		return errors.New("missing key")
	}
	if spoilt(key) {
		return fmt.Errorf("key %q looks like a long number rounded by a spreadsheet: format the column as text and export it again", key)
	}
	size, ttl := uint32(1), uint32(0)
	if t.size >= 0 {
		if size, err = number("size", cell(fields, t.size)); err != nil {
			return err
		}
	}
	if f := cell(fields, t.ttl); len(f) > 0 {
		if ttl, err = number("ttl", f); err != nil {
			return err
		}
	}
	write, err := isWrite(cell(fields, t.op))
	if err != nil {
		return err
	}
	if t.time >= 0 && t.ttl >= 0 { // without TTLs, times have no effect
		if err := b.clock.set(cell(fields, t.time)); err != nil {
			return err
		}
		b.trace.Times = append(b.trace.Times, b.clock.now)
	}
	b.add([]byte(key), size, ttl, write)
	return nil
}

func cell[T any](fields []T, i int) (field T) {
	if i < 0 || i >= len(fields) {
		return field
	}
	return fields[i]
}

// split returns the columns of a line, without quotes and surrounding spaces. The next call reuses the slice.
func (t *table) split(line []byte) ([]string, error) {
	if t.csv == nil {
		if len(line) > 1 && line[0] == '"' && line[len(line)-1] == '"' {
			line = line[1 : len(line)-1]
		}
		return []string{string(line)}, nil
	}

	fields, err := t.read(line, false)
	if errors.Is(err, csv.ErrBareQuote) { // a key such as user:{"id":1}
		fields, err = t.read(line, true)
	}
	if err != nil {
		return nil, errors.New(`unclosed quote, or text between a quote and the separator; escape quotes as in CSV: write the key a"b as "a""b"`)
	}
	for i, field := range fields {
		if _, column := t.csv.FieldPos(i); field != "" && line[column-1] != '"' {
			fields[i] = strings.TrimSpace(field)
		}
	}
	return fields, nil
}

func (t *table) read(line []byte, lazyQuotes bool) ([]string, error) {
	t.input.Reset(line)
	t.csv.LazyQuotes = lazyQuotes
	return t.csv.Read()
}

// number reads a whole number. Programs that keep numbers as fractions write 100.0, some of
// them with a comma. Three digits behind it may be thousands.
func number(what, field string) (uint32, error) {
	if len(field) == 0 {
		return 0, fmt.Errorf("missing %s: each line must be key,size,ttl,op or a single key. Quote a key that contains spaces or commas", what)
	}
	n, err := strconv.ParseUint(field, 10, 32)
	if i := strings.IndexAny(field, ".,"); err != nil && i > 0 && len(field)-i <= 3 && len(strings.Trim(field[i+1:], "0")) == 0 {
		n, err = strconv.ParseUint(field[:i], 10, 32)
	}
	if err != nil {
		return 0, fmt.Errorf("%s %q is not a number from 0 to %d", what, field, ^uint32(0))
	}
	return uint32(n), nil
}

// isNumeric tells whether a field is meant as a number, even if it is none that can be read.
func isNumeric(field string) bool {
	return len(field) > 0 && len(strings.Trim(field, "0123456789., \u00a0\u202f")) == 0
}

// isWrite reads an op; none is a read.
func isWrite(op string) (bool, error) {
	switch op {
	case "", "g": // most traces have no other
		return false, nil
	case "s":
		return true, nil
	}
	name := strings.ToUpper(op)
	switch name { // abbreviations, and commands of memcached
	case "G", "R", "READ", "GETS":
		return false, nil
	case "S", "W", "WRITE", "ADD", "REPLACE", "CAS":
		return true, nil
	}
	if kind := keyuse.Of(name).Kind; kind == keyuse.Read || kind == keyuse.Replace {
		return kind == keyuse.Replace, nil
	}
	return false, fmt.Errorf("unknown op %q: use g or get for a read, s or set for a write", op)
}

// spoilt tells whether a key is a number whose last digits are gone, as 1.23457E+17.
func spoilt(key string) bool {
	if key[0] < '0' || key[0] > '9' {
		return false
	}
	mantissa, exponent, ok := strings.Cut(key, "E+")
	if !ok || len(exponent) == 0 {
		return false
	}
	const digits = "0123456789"
	return len(strings.Trim(exponent, digits)) == 0 && len(strings.Trim(mantissa, digits+".,")) == 0
}
