package request

import (
	"bufio"
	"bytes"
	"fmt"
	"io"

	"github.com/cachedserver/cached/protocol"
)

// spooledPiece is the size of the pieces in which a spooled request is read.
const spooledPiece = 64 << 10

// EachPiece visits a spooled request as commands of about spooledPiece bytes, until visit returns false.
func (sp *Spool) EachPiece(visit func(args [][]byte) (more bool)) error {
	const fewestArguments = 8 // so that the first piece passes the arity check
	in := spooledArguments{r: bufio.NewReaderSize(sp.reader(), spooledPiece), limit: sp.inFile.Size + int64(sp.inMemory)}
	left := in.number() - 1
	name := in.next()
	for left > 0 && in.err == nil {
		args := [][]byte{name}
		for size := 0; left > 0 && (size < spooledPiece || len(args) < fewestArguments); left-- {
			key := in.next()
			args, size = append(args, key), size+len(key)+argumentCost
		}
		if in.err == nil && !visit(args) {
			return nil
		}
	}
	if in.err == nil {
		_, in.err = io.Copy(io.Discard, in.r) // verifies the checksum
	}
	if in.err != nil {
		return fmt.Errorf("cannot read the request from its temporary file: %w", in.err)
	}
	return nil
}

// spooledArguments reads a request whose syntax was checked when it arrived. Its first error ends the reading.
type spooledArguments struct {
	r     *bufio.Reader
	limit int64 // the size of the request
	skip  int   // bytes of line ends that precede the next read
	err   error
}

// number reads a line with a count or a length.
func (a *spooledArguments) number() int {
	var line []byte
	if a.discard(a.skip + len("$")); a.err == nil {
		line, a.err = a.r.ReadSlice('\r')
	}
	n, ok := protocol.ParseInt(bytes.TrimSuffix(line, []byte("\r")))
	if a.err == nil && (!ok || n < 0 || n > a.limit) {
		a.err = io.ErrUnexpectedEOF
	}
	if a.discard(len("\n")); a.err != nil {
		return 0
	}
	return int(n)
}

func (a *spooledArguments) next() []byte {
	arg := make([]byte, a.number())
	if a.skip = len("\r\n"); a.err == nil {
		_, a.err = io.ReadFull(a.r, arg)
	}
	return arg
}

func (a *spooledArguments) discard(n int) {
	if a.err == nil {
		_, a.err = a.r.Discard(n)
	}
}
