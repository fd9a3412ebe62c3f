package backup

import (
	"encoding/binary"
	"io"
	"slices"
)

// Stream describes one node's part of a point-in-time backup. BACKUP BEGIN ALL returns a list of
// streams. Each interleaves the RDB files of its partitions in little-endian frames:
//
//	partition u32 | length u32 | bytes
//
// An empty frame ends a partition's file.
type Stream struct {
	Node       string `json:"node"`
	Copy       uint64 `json:"copy"`
	Partitions []int  `json:"partitions"`
	Keys       int64  `json:"keys"` // includes expired keys that have not been deleted yet
	Time       int64  `json:"time"` // ms since the epoch
}

// FrameWriter writes one partition's file to a stream.
type FrameWriter struct {
	Out       io.Writer
	Partition int
}

// Write appends b to the file.
func (w FrameWriter) Write(b []byte) (n int, err error) {
	for chunk := range slices.Chunk(b, PieceSize) {
		if err := w.frame(chunk); err != nil {
			return n, err
		}
		n += len(chunk)
	}
	return n, nil
}

// Close ends the file.
func (w FrameWriter) Close() error { return w.frame(nil) }

func (w FrameWriter) frame(b []byte) error {
	if err := binary.Write(w.Out, binary.LittleEndian, []uint32{uint32(w.Partition), uint32(len(b))}); err != nil {
		return err
	}
	_, err := w.Out.Write(b)
	return err
}

// ReadFrameHeader reads the header of the next frame. It returns io.EOF at the end of the stream.
func ReadFrameHeader(in io.Reader) (partition int, length int64, err error) {
	header := make([]uint32, 2)
	err = binary.Read(in, binary.LittleEndian, header)
	return int(header[0]), int64(header[1]), err
}
