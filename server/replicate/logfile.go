package replicate

import (
	"io"

	"github.com/cachedserver/cached/protocol"
)

// Replay applies what a log of Redis holds, which has the form of what a master
// sends: whole bytes are of commands that had their effect. Less than there is: the
// end is torn, in the middle of a command or of a transaction.
func Replay(in io.Reader, limits *protocol.Limits, apply func(db int, commands [][][]byte) error) (whole int64, err error) {
	h := history{apply: apply, asked: func(bool) error { return nil }, passed: func(n int64, _ int) { whole += n }}
	var p protocol.Parser
	var args [][]byte
	buf, at := make([]byte, 0, readBuffer), 0
	for {
		n, more, err := p.Next(buf[at:], args[:0], limits)
		if err != nil {
			return whole, err
		}
		args = more
		if n > 0 {
			at += n
			if err := h.command(args, int64(n)); err != nil {
				return whole, err
			}
			continue
		}
		buf, at = room(buf, at, p.Need()), 0
		got, err := in.Read(buf[len(buf):cap(buf)])
		buf = buf[:len(buf)+got]
		if err == io.EOF && got == 0 {
			return whole, nil
		} else if err != nil && err != io.EOF {
			return whole, err
		}
	}
}
