package loadgen

import (
	"bytes"
	"errors"
	"strconv"
)

// ErrProtocol reports a reply that is malformed or unexpected.
var ErrProtocol = errors.New("the server's replies are not valid RESP")

// Counter counts the replies on one connection without storing them.
type Counter struct {
	Expect int    // the number of outstanding replies
	Nulls  int64  // the number of null replies
	Errors int64  // the number of error replies
	Err    string // the text of the first error reply
	Arrays bool   // allow arrays; the header and each element count as one reply each
	Nested bool   // allow arrays; an array and all its elements count as one reply
	Empty  int64  // with Nested, the number of empty or null arrays and of integers below 1

	rest int    // the unread bytes of the current bulk string
	kept []byte // an incomplete line
}

// Take counts the replies in b, which may end in the middle of a reply. It does not retain b.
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

// line handles the first line of a reply, without its CRLF.
func (c *Counter) line(line []byte) error {
	switch line[0] {
	case '+':
	case ':':
		if c.Nested && len(line) > 1 && (line[1] == '0' || line[1] == '-') {
			c.Empty++
		}
	case '*':
		if c.Nested {
			return c.beginArray(line[1:])
		}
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

// beginArray replaces one outstanding reply with the elements of an array.
func (c *Counter) beginArray(length []byte) error {
	n, err := strconv.Atoi(string(length))
	if err != nil {
		return ErrProtocol
	}
	if n <= 0 {
		c.Empty++
	}
	c.Expect += max(n, 0) - 1
	return nil
}
