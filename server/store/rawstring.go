package store

// IsRawString reports whether the value is a string that Edit changes in place: it has the raw
// encoding and no lease header.
func (v Value) IsRawString() bool {
	return v.Kind() == String && !v.e().leased() && v.Encoding() == Raw
}
