package rdb

import "slices"

// Expansion returns how many bytes decompression adds to the payload. It decompresses no string
// longer than limit; complete is false if a collection contains such a string.
func (p Payload) Expansion(limit int) (bytes int64, complete bool) {
	if !slices.Contains(p.Body, formLZF) { // nothing is compressed
		return 0, true
	}
	t := p.Type()
	in := p.input(max(limit, len(p.Body)))
	defer in.release()
	if t.Portable() { // a single string, whose header has the length
		if _, special := in.form(); special == formLZF {
			in.packedLengths()
		}
	} else {
		_ = in.value(t, nil) // Read reports malformed data
	}
	return in.expansion, t == typeString || !in.overLimit
}
