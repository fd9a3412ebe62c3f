package json

import "math"

// Append appends the text of a value.
func (d *Document) Append(dst []byte, p Place) []byte {
	e := d.element(p.elem)
	if !e.open() {
		return append(dst, e[p.from:p.end(e)]...)
	}
	w := Writer{elem: p.elem}
	dst = append(dst, e[p.from])
	w.push(e)
	for more := true; more; {
		dst, more = w.Step(d, dst, 1<<30)
	}
	return dst
}

// Writer writes the text of a whole document in steps, between which the document may be opened
// again but must stay as it is.
type Writer struct {
	elem  int     // the next element, or the one before it, if there are containers
	stack []level // the containers that it lies in
	begun bool
}

type level struct {
	left  int // parts still to come
	first bool
	end   byte
}

func (w *Writer) push(e element) {
	end := byte(']')
	if e.object() {
		end = '}'
	}
	w.stack = append(w.stack, level{e.parts(), true, end})
	w.elem++
	w.begun = true
}

// Step appends about n bytes more and tells whether others are left.
func (w *Writer) Step(d *Document, dst []byte, n int) (text []byte, more bool) {
	if !d.chunked {
		return append(dst, d.text...), false
	}
	var digits [20]byte
	t := d.tree
	t.Digits(&digits)
	c := t.SeekAt(w.elem)
	for end := len(dst) + n; len(dst) < end; {
		if w.close(&dst) {
			return dst, false
		}
		if last := len(w.stack) - 1; last >= 0 {
			l := &w.stack[last]
			if !l.first {
				dst = append(dst, ',')
			}
			l.first = false
			l.left--
		}
		if e := element(c.Value()); e.open() {
			dst = append(dst, e[openHeader:]...)
			w.push(e)
		} else {
			dst = append(dst, e...)
			w.elem++
			w.begun = true
		}
		c.Next()
	}
	return dst, !w.close(&dst)
}

// close ends the containers that have no parts left and tells whether that was the last.
func (w *Writer) close(dst *[]byte) bool {
	for last := len(w.stack) - 1; last >= 0 && w.stack[last].left == 0; last-- {
		*dst = append(*dst, w.stack[last].end)
		w.stack = w.stack[:last]
	}
	return w.begun && len(w.stack) == 0
}

// Format is what stands between the parts of a text that people read.
type Format struct{ Indent, Newline, Space []byte }

// Len returns the length of a compact text after formatting.
func (f *Format) Len(text []byte) int64 {
	var lines, indents, spaces, depth int64
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '{', '[':
			if text[i+1] == '}' || text[i+1] == ']' {
				i++
				continue
			}
			depth++
		case '}', ']':
			depth--
		case ',':
		case ':':
			spaces++
			continue
		default:
			i = skip(text, i) - 1
			continue
		}
		lines, indents = lines+1, min(indents+depth, math.MaxInt32) // the product below must not overflow
	}
	return int64(len(text)) + lines*int64(len(f.Newline)) + indents*int64(len(f.Indent)) + spaces*int64(len(f.Space))
}

// Append appends a compact text with white space, or what the caller takes for it. False: it would be
// longer than limit.
func (f *Format) Append(dst, text []byte, limit int) (formatted []byte, fits bool) {
	depth := 0
	line := func() {
		dst = append(dst, f.Newline...)
		for range depth {
			dst = append(dst, f.Indent...)
		}
	}
	for i := 0; i < len(text); {
		if len(dst)+depth*len(f.Indent)+len(f.Newline)+len(f.Space) > limit {
			return nil, false
		}
		switch c := text[i]; c {
		case '{', '[':
			dst = append(dst, c)
			i++
			if text[i] == '}' || text[i] == ']' {
				dst = append(dst, text[i])
				i++
				continue
			}
			depth++
			line()
		case '}', ']':
			depth--
			line()
			dst = append(dst, c)
			i++
		case ',':
			dst = append(dst, c)
			line()
			i++
		case ':':
			dst = append(append(dst, c), f.Space...)
			i++
		default:
			end := skip(text, i)
			dst = append(dst, text[i:end]...)
			i = end
		}
	}
	return dst, true
}
