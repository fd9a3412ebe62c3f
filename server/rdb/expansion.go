package rdb

// Expansion returns how many bytes decompression adds to the payload. It decompresses no string
// longer than limit; complete is false if a collection contains such a string.
func (p Payload) Expansion(limit int) (bytes int64, complete bool) {
	in := input{rest: p.Body[1:], limit: max(limit, len(p.Body)), version: p.version}
	if p.Body[0] == byte(typeString) {
		in.limit = 0 // the header has the length
	}
	_ = in.value(in.typeOfModule(typeIn(p.version, p.Body[0])), nil) // Read reports malformed data
	return in.expansion, in.limit == 0 || !in.overLimit
}
