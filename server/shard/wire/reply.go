package wire

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
)

// MaxEntry is the size at which an entry takes no further batch. Larger buffers are handed over instead of copied.
const MaxEntry = 256 << 10

// Refuse returns an answer that has the same error reply for n commands.
func Refuse(n int, err protocol.Error) (answer []byte) {
	return bytes.Repeat(pack.AppendBytes(nil, ErrorReply(err)), n)
}

// ErrorReply encodes an error reply.
func ErrorReply(err protocol.Error) []byte {
	var out protocol.Writer
	out.Error(err)
	return out.Drain()
}

// IsError reports whether an encoded reply is an error.
func IsError(reply []byte) bool { return len(reply) > 0 && reply[0] == '-' }

// RelayReply writes a partition's reply so that out counts it if it is an error.
func RelayReply(out *protocol.Writer, reply []byte) {
	if IsError(reply) {
		out.ErrorAsIs(string(reply[1 : len(reply)-len("\r\n")]))
	} else {
		out.Raw(reply)
	}
}

// AdoptBuffer gives an empty writer the memory of a long reply, so that writing the reply next needs no second buffer.
func AdoptBuffer(out *protocol.Writer, reply []byte) {
	if len(reply) > MaxEntry && out.Mark() == 0 && out.Empty() {
		out.Reset(slices.Clip(reply))
	}
}

// IntegerOf returns the value of an integer reply, or 0 for any other reply.
func IntegerOf(reply []byte) int64 {
	n, _ := strconv.ParseInt(string(bytes.Trim(reply, ":\r\n")), 10, 64)
	return n
}

// ArrayOf reads the header of an array.
func ArrayOf(b []byte) (n int, rest []byte) {
	i := bytes.IndexByte(b, '\n')
	if i < 2 {
		return 0, nil
	}
	n, _ = strconv.Atoi(string(b[1 : i-1]))
	return max(n, 0), b[i+1:]
}

// NextElement splits a sequence of encoded scalars after the first one.
func NextElement(b []byte) (e, rest []byte) {
	i := bytes.IndexByte(b, '\n')
	if i < 0 {
		return b, nil
	}
	end := i + 1
	if b[0] == '$' && b[1] != '-' {
		n, _ := strconv.Atoi(string(b[1 : i-1]))
		end = min(end+n+2, len(b))
	}
	return b[:end], b[end:]
}

// BulkOf returns the content of an encoded bulk string.
func BulkOf(b []byte) []byte {
	i := bytes.IndexByte(b, '\n')
	if i < 0 || len(b) < i+3 {
		return nil
	}
	return b[i+1 : len(b)-2]
}

// ArgBytes returns the total length of args.
func ArgBytes(args [][]byte) (n int64) {
	for _, a := range args {
		n += int64(len(a))
	}
	return n
}

// The leader replaces a command that cannot fit by a refusal, so that all replicas return the
// same error and none of them receives the value. A refusal has an empty name, which no client
// can send:
//
//	"" prefix      the quota of the prefix is used up
//	"" "" error    any other error

// RefusalError returns the error that a refusal stands for, or nil if args are a command.
func RefusalError(args [][]byte) error {
	switch {
	case len(args) < 2 || len(args[0]) > 0:
		return nil
	case len(args) == 2:
		return protocol.PrefixFull(string(args[1]))
	}
	return protocol.Error(args[2])
}

// ErrUnknownOutcome is the reply to a write that may have run, and whose own reply is lost.
const ErrUnknownOutcome = protocol.Error("UNKNOWNOUTCOME The write may or may not take effect: the partition's leader was lost before it replied")
