// Package replies counts what a server answers without keeping it, for clients that measure.
package replies

import (
	"bytes"
	"errors"
	"strconv"
)

// ErrProtocol is of an answer that is none of the Redis protocol, or that was not expected.
var ErrProtocol = errors.New("the server's replies are not valid RESP")

// Counter counts the replies on one connection.
type Counter struct {
	Expect int    // replies still to come
	Nulls  int64  // of the replies
	Errors int64  // likewise
	Err    string // the first of them
	Arrays bool   // there may be arrays, of which each line and each element counts

	rest int    // bytes of a value that are still to come
	kept []byte // of a line that is not whole
}

// Take counts the replies in b, which is not kept.
func (c *Counter) Take(b []byte) error {
	if len(c.kept) > 0 {
		b = append(c.kept, b...)
		c.kept = nil
	}
	for len(b) > 0 {
		if c.rest > 0 {
			n := min(c.rest, len(b))
			c.rest -= n
			if b = b[n:]; c.rest == 0 {
				c.Expect--
			}
			continue
		}
		end := bytes.IndexByte(b, '\n')
		if end < 0 {
			c.kept = bytes.Clone(b)
			return nil
		}
		if end < 2 || c.Expect == 0 {
			return ErrProtocol
		}
		if err := c.line(b[:end-1]); err != nil {
			return err
		}
		b = b[end+1:]
	}
	return nil
}

// line takes a reply's first line, without its end.
func (c *Counter) line(line []byte) error {
	switch line[0] {
	case '+', ':':
	case '*':
		if !c.Arrays {
			return ErrProtocol
		}
	case '-':
		c.Errors++
		if c.Err == "" {
			c.Err = string(line[1:])
		}
	case '$':
		if line[1] == '-' {
			c.Nulls++
			break
		}
		n, err := strconv.Atoi(string(line[1:]))
		if err != nil {
			return ErrProtocol
		}
		c.rest = n + len("\r\n")
		return nil // the value ends the reply
	default:
		return ErrProtocol
	}
	c.Expect--
	return nil
}
