package bus

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol/pack"
)

// What a Raft message is. The numbers are of the wire.
type raftKind uint8

const (
	raftAppend raftKind = 1 + iota
	raftVote
	raftPreVote
	raftTimeoutNow
	raftInstall

	// whatNow is added to heartbeats. Without it a follower may delay its answer by 5 ms.
	whatNow raftKind = 0x80
)

// appendAppend encodes an AppendEntries request up to the entries' bytes, which
// follow it on the wire in order, Data before Extensions. Leader, ID and Addr
// are the sender's, which is in the message's head.
func appendAppend(dst []byte, r *raft.AppendEntriesRequest) []byte {
	dst = binary.AppendUvarint(dst, uint64(r.ProtocolVersion))
	dst = binary.AppendUvarint(dst, r.Term)
	dst = binary.AppendUvarint(dst, r.PrevLogEntry)
	dst = binary.AppendUvarint(dst, r.PrevLogTerm)
	// Of a request that was split, each part proves less than the whole: see provenCommit in package group.
	dst = binary.AppendUvarint(dst, min(r.LeaderCommitIndex, r.PrevLogEntry+uint64(len(r.Entries))))
	dst = binary.AppendUvarint(dst, uint64(len(r.Entries)))
	last := r.PrevLogEntry
	for _, e := range r.Entries {
		dst = binary.AppendUvarint(dst, e.Index-last) // 1, almost always
		dst = binary.AppendUvarint(dst, e.Term)
		dst = append(dst, byte(e.Type))
		dst = binary.AppendUvarint(dst, uint64(len(e.Data)))
		dst = binary.AppendUvarint(dst, uint64(len(e.Extensions)))
		dst = binary.AppendVarint(dst, nanos(e.AppendedAt))
		last = e.Index
	}
	return dst
}

func nanos(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

// smallestEntry is an entry's least number of bytes on the wire: more entries
// than fit are refused before memory is taken for them.
const smallestEntry = 6

// maxEntries bounds the entries of one request.
const maxEntries = 1024

// isPooled reports whether a received entry gets a buffer from bufpool. Raft itself reads the data of other types.
func isPooled(kind raft.LogType, size uint64) bool {
	return kind == raft.LogCommand && size >= bufpool.Smallest
}

// decodeAppend makes a request of a message. The caller must release the Data of each entry. An entry that takes
// most of an owned message shares its buffer, and all others are copied.
func decodeAppend(b []byte, owned bool) (*raft.AppendEntriesRequest, error) {
	c := pack.Reader{Rest: b}
	r := &raft.AppendEntriesRequest{}
	r.ProtocolVersion = raft.ProtocolVersion(c.Uvarint())
	r.Term, r.PrevLogEntry, r.PrevLogTerm, r.LeaderCommitIndex = c.Uvarint(), c.Uvarint(), c.Uvarint(), c.Uvarint()
	n := c.Uvarint()
	if c.Bad || n > maxEntries || n > uint64(len(c.Rest)/smallestEntry) {
		return nil, errFrame
	}
	if n == 0 {
		return r, end(&c)
	}
	logs := make([]raft.Log, n)
	r.Entries = make([]*raft.Log, n)
	entries := c // a second look at the heads, once the bytes behind them are known
	var whole, unpooled uint64
	for range logs {
		c.Uvarint()
		c.Uvarint()
		kind, data, extensions := raft.LogType(c.Byte()), c.Uvarint(), c.Uvarint()
		if c.Varint(); max(data, extensions) > uint64(len(b)) {
			return nil, errFrame
		}
		if whole += data + extensions; !isPooled(kind, data) {
			unpooled += data
		}
	}
	if c.Bad || whole != uint64(len(c.Rest)) {
		return nil, errFrame
	}
	var short []byte // the short entries of one frame share an allocation
	if !owned {
		short = make([]byte, 0, unpooled)
	}
	last := r.PrevLogEntry
	for i := range logs {
		e := &logs[i]
		e.Index = last + entries.Uvarint()
		e.Term, e.Type = entries.Uvarint(), raft.LogType(entries.Byte())
		data, extensions := entries.Uvarint(), entries.Uvarint()
		if at := entries.Varint(); at != 0 {
			e.AppendedAt = time.Unix(0, at)
		}
		switch e.Data = c.Take(data); {
		case isPooled(e.Type, data) && owned && 2*data > whole:
			bufpool.Retain(e.Data)
		case isPooled(e.Type, data):
			e.Data = bufpool.Clone(e.Data)
		case owned: // a log that keeps one entry must not keep all
			e.Data = bytes.Clone(e.Data)
		default:
			short = append(short[len(short):], e.Data...)
			e.Data = slices.Clip(short)
		}
		if extensions > 0 {
			e.Extensions = bytes.Clone(c.Take(extensions))
		}
		last = e.Index
		r.Entries[i] = e
	}
	return r, nil
}

// end tells whether a message was read to its last byte.
func end(c *pack.Reader) error {
	if c.Bad || len(c.Rest) != 0 {
		return errFrame
	}
	return nil
}

const (
	flagSuccess = 1 << iota // or granted
	flagNoBackoff
)

func appendAppendReply(dst []byte, r *raft.AppendEntriesResponse) []byte {
	var flags byte
	if r.Success {
		flags |= flagSuccess
	}
	if r.NoRetryBackoff {
		flags |= flagNoBackoff
	}
	dst = append(dst, byte(r.ProtocolVersion), flags)
	dst = binary.AppendUvarint(dst, r.Term)
	return binary.AppendUvarint(dst, r.LastLog)
}

func decodeAppendReply(b []byte, r *raft.AppendEntriesResponse) error {
	c := pack.Reader{Rest: b}
	r.ProtocolVersion = raft.ProtocolVersion(c.Byte())
	flags := c.Byte()
	r.Success, r.NoRetryBackoff = flags&flagSuccess != 0, flags&flagNoBackoff != 0
	r.Term, r.LastLog = c.Uvarint(), c.Uvarint()
	return end(&c)
}

func appendVote(dst []byte, version raft.ProtocolVersion, term, lastIndex, lastTerm uint64, transfer bool) []byte {
	dst = append(dst, byte(version))
	dst = binary.AppendUvarint(dst, term)
	dst = binary.AppendUvarint(dst, lastIndex)
	dst = binary.AppendUvarint(dst, lastTerm)
	return pack.AppendFlag(dst, transfer)
}

func decodeVote(b []byte) (*raft.RequestVoteRequest, error) {
	c := pack.Reader{Rest: b}
	r := &raft.RequestVoteRequest{}
	r.ProtocolVersion = raft.ProtocolVersion(c.Byte())
	r.Term, r.LastLogIndex, r.LastLogTerm = c.Uvarint(), c.Uvarint(), c.Uvarint()
	r.LeadershipTransfer = c.Byte() != 0
	return r, end(&c)
}

func decodePreVote(b []byte) (*raft.RequestPreVoteRequest, error) {
	v, err := decodeVote(b)
	if err != nil {
		return nil, err
	}
	return &raft.RequestPreVoteRequest{RPCHeader: v.RPCHeader, Term: v.Term, LastLogIndex: v.LastLogIndex, LastLogTerm: v.LastLogTerm}, nil
}

// A reply to a vote, a pre-vote or an install has one form: term and yes or no.
func appendVerdict(dst []byte, version raft.ProtocolVersion, term uint64, yes bool) []byte {
	dst = append(dst, byte(version))
	dst = binary.AppendUvarint(dst, term)
	return pack.AppendFlag(dst, yes)
}

func decodeVerdict(b []byte) (version raft.ProtocolVersion, term uint64, yes bool, err error) {
	c := pack.Reader{Rest: b}
	version, term, yes = raft.ProtocolVersion(c.Byte()), c.Uvarint(), c.Byte() != 0
	return version, term, yes, end(&c)
}

func appendInstall(dst []byte, r *raft.InstallSnapshotRequest) []byte {
	dst = append(dst, byte(r.ProtocolVersion))
	dst = binary.AppendUvarint(dst, uint64(r.SnapshotVersion))
	dst = binary.AppendUvarint(dst, r.Term)
	dst = binary.AppendUvarint(dst, r.LastLogIndex)
	dst = binary.AppendUvarint(dst, r.LastLogTerm)
	dst = binary.AppendUvarint(dst, r.ConfigurationIndex)
	dst = pack.AppendBytes(dst, r.Configuration)
	return pack.AppendBytes(dst, r.Peers)
}

func decodeInstall(b []byte) (*raft.InstallSnapshotRequest, error) {
	c := pack.Reader{Rest: b}
	r := &raft.InstallSnapshotRequest{}
	r.ProtocolVersion = raft.ProtocolVersion(c.Byte())
	r.SnapshotVersion = raft.SnapshotVersion(c.Uvarint())
	r.Term, r.LastLogIndex, r.LastLogTerm, r.ConfigurationIndex = c.Uvarint(), c.Uvarint(), c.Uvarint(), c.Uvarint()
	r.Configuration = append([]byte(nil), c.Bytes()...)
	r.Peers = append([]byte(nil), c.Bytes()...)
	return r, end(&c)
}
