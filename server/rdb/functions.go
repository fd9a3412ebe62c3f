package rdb

import (
	"bytes"
	"errors"
	"io"
)

// ErrNotFunction means that a payload holds a key.
var ErrNotFunction = errors.New("the payload is not a dump of functions")

// Functions returns the code of each library in the output of FUNCTION DUMP.
func Functions(payload []byte) (codes []string, err error) {
	var p Payload
	if len(payload) != 10 { // a dump without libraries is only a footer
		if p, err = Open(payload); err != nil {
			return nil, err
		}
	}
	file := append([]byte("REDIS0010"), p.Body...)
	file = append(append(file, opEOF), make([]byte, 8)...)
	r, err := NewReader(bytes.NewReader(file), Limits{})
	for err == nil {
		var e *Entry
		if e, err = r.Next(); err == nil {
			if e.Function == nil {
				return nil, ErrNotFunction
			}
			codes = append(codes, string(e.Function))
		}
	}
	if err != io.EOF {
		return nil, err
	}
	return codes, nil
}
