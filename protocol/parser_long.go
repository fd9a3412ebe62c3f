package protocol

import "bytes"

// A caller may keep a long argument elsewhere than in the buffer that it gives to [Parser.Next]:
// Pending tells of the argument, and Omit has the parser go on without it.

// Pending reports the argument whose bytes Next waits for: its offset from the start of the command,
// its length, and how many arguments follow it. start is 0 if Next waits for something else.
func (p *Parser) Pending() (start, length, following int) {
	if !p.inBulk {
		return 0, 0, 0
	}
	return p.pos, p.bulk, int(p.left) - 1
}

// Head returns the arguments before the pending one, as slices of buf, which is what Next was given last.
func (p *Parser) Head(buf []byte) (args [][]byte) {
	trusted := Limits{MaxBulk: len(buf)}
	count, pos, _ := readCount(buf, 0, &trusted)
	for range count - int(p.left) {
		n, start, _ := readBulkLength(buf, pos, 0, &trusted)
		args = append(args, buf[start:start+n:start+n])
		pos = start + n + 2
	}
	return args
}

// Omit makes the pending argument an empty one. It rewrites its length in buf, which is what Next was
// given last, and returns buf up to the argument's start. The caller appends what follows the
// argument's bytes, beginning with their line end.
func (p *Parser) Omit(buf []byte) []byte {
	digits := bytes.LastIndexByte(buf[:p.pos-len("\r\n")], '$') + 1
	buf = append(buf[:digits], "0\r\n"...)
	p.pos, p.bulk = len(buf), 0
	return buf
}
