package sim

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/internal/keyuse"
)

// table is a trace with a request a line, in columns or as a key alone.
type table struct {
	sep     byte // between columns; 0: a line is a key
	columns      // which column is what
	fields  [][]byte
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
	for _, sep := range []byte(separators) {
		t = &table{sep: sep}
		fields, err := t.split(line)
		if err != nil && bytes.ContainsAny(line, separators) {
			return nil, false, err
		}
		if t.columns, header, err = named(fields); header {
			return t, true, err
		}
		t.columns = inOrder
		if len(fields) > 1 && (isNumeric(fields[1]) || sep == ',' || sep != ' ' && len(fields[1]) == 0) {
			return t, false, nil
		}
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
func named(fields [][]byte) (c columns, header bool, err error) {
	titles := make([]string, len(fields))
	for i, f := range fields {
		titles[i] = strings.ToLower(strings.NewReplacer(" ", "", "_", "", "-", "").Replace(string(f)))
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
	if t.sep == 0 && len(b.trace.Keys) == 1 {
		if other, _, err := newTable(line, strings.ReplaceAll(b.separators, " ", "")); err == nil && other.sep != 0 {
			return errors.New("this line has several columns, but the first line has only one. If the first line is a title, remove it. If keys contain separators, put the keys in quotes")
		}
	}
	key := cell(fields, t.key)
	if len(key) == 0 {
		if len(bytes.Join(fields, nil)) == 0 {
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
	b.add(key, size, ttl, write)
	return nil
}

func cell(fields [][]byte, i int) []byte {
	if i < 0 || i >= len(fields) {
		return nil
	}
	return fields[i]
}

// split divides a line into its columns, without quotes and the blanks around them. They are
// good until the next line.
func (t *table) split(line []byte) ([][]byte, error) {
	t.fields = t.fields[:0]
	for more := true; more; {
		var field []byte
		var err error
		if field, line, more, err = t.next(t.skipBlanks(line)); err != nil {
			return nil, err
		}
		t.fields = append(t.fields, field)
	}
	return t.fields, nil
}

// skipBlanks passes over what may stand before a column.
func (t *table) skipBlanks(line []byte) []byte {
	for len(line) > 0 && (line[0] == ' ' || line[0] == '\t' && t.sep != '\t') {
		line = line[1:]
	}
	return line
}

// next cuts off the first column. more: another one follows.
func (t *table) next(line []byte) (field, rest []byte, more bool, err error) {
	if len(line) > 0 && line[0] == '"' {
		field, rest, err = quoted(line)
		switch rest = t.skipBlanks(rest); {
		case err != nil && t.sep == 0: // it is part of the key
		case err != nil || len(rest) == 0:
			return field, nil, false, err
		case t.sep == ' ':
			return field, rest, true, nil
		case rest[0] == t.sep:
			return field, rest[1:], true, nil
		}
	}
	if t.sep == 0 {
		return line, nil, false, nil
	}
	if i := bytes.IndexByte(line, t.sep); i >= 0 {
		return bytes.TrimSpace(line[:i]), line[i+1:], true, nil
	}
	return bytes.TrimSpace(line), nil, false, nil
}

// quoted reads a column in quotes, in which a quote is written twice.
func quoted(line []byte) (field, rest []byte, err error) {
	for i, twice := 1, false; i < len(line); i++ {
		switch {
		case line[i] != '"':
		case i+1 < len(line) && line[i+1] == '"':
			i, twice = i+1, true
		case twice:
			return bytes.ReplaceAll(line[1:i], []byte(`""`), []byte(`"`)), line[i+1:], nil
		default:
			return line[1:i], line[i+1:], nil
		}
	}
	return nil, nil, errors.New(`unclosed quote; escape quotes as in CSV: write the key a"b as "a""b"`)
}

// number reads a whole number. Programs that keep numbers as fractions write 100.0, some of
// them with a comma. Three digits behind it may be thousands.
func number(what string, field []byte) (uint32, error) {
	if len(field) == 0 {
		return 0, fmt.Errorf("missing %s: each line must be key,size,ttl,op or a single key. Quote a key that contains spaces or commas", what)
	}
	n, err := strconv.ParseUint(string(field), 10, 32)
	if i := bytes.IndexAny(field, ".,"); err != nil && i > 0 && len(field)-i <= 3 && len(bytes.Trim(field[i+1:], "0")) == 0 {
		n, err = strconv.ParseUint(string(field[:i]), 10, 32)
	}
	if err != nil {
		return 0, fmt.Errorf("%s %q is not a number from 0 to %d", what, field, ^uint32(0))
	}
	return uint32(n), nil
}

// isNumeric tells whether a field is meant as a number, even if it is none that can be read.
func isNumeric(field []byte) bool {
	return len(field) > 0 && len(bytes.Trim(field, "0123456789., \u00a0\u202f")) == 0
}

// isWrite reads an op; none is a read.
func isWrite(op []byte) (bool, error) {
	switch string(op) {
	case "", "g": // most traces have no other
		return false, nil
	case "s":
		return true, nil
	}
	name := strings.ToUpper(string(op))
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
func spoilt(key []byte) bool {
	if key[0] < '0' || key[0] > '9' {
		return false
	}
	mantissa, exponent, ok := bytes.Cut(key, []byte("E+"))
	if !ok || len(exponent) == 0 {
		return false
	}
	const digits = "0123456789"
	return len(bytes.Trim(exponent, digits)) == 0 && len(bytes.Trim(mantissa, digits+".,")) == 0
}
