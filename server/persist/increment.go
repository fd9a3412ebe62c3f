package persist

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"slices"

	"github.com/cachedserver/cached/cluster/atrest"
)

// increment is an open file of the log that is written to. An encrypted one is
//
//	header of atrest | "CACHEDLOG1\n" | frame ...     frame: u32 length | u32 CRC-32C | sealed records
//
// What is written at once is one frame, so that many small records cost one encryption; long
// writes are several. A frame counts as a whole or not at all. Length and sum are those of the
// sealed bytes, so that a torn end is known as such without the key.
type increment struct {
	*os.File
	cipher *atrest.Cipher // nil: it is in the clear
}

// longFrame ends a frame: a reader keeps one in memory.
const longFrame = 1 << 20

// head is where the first record or frame begins.
func (f *increment) head() int64 { return int64(len(f.cipher.Header()) + len(aofMagic)) }

// begin makes the file an empty one.
func (f *increment) begin() error {
	_, err := f.WriteAt(append(f.cipher.Header(), aofMagic...), 0)
	return errors.Join(err, f.Truncate(f.head()), f.Sync())
}

func placeOf(at int64) []byte { return binary.LittleEndian.AppendUint64(nil, uint64(at)) }

// seal encrypts a chunk that will be written at the given offset. dst is an empty buffer to use.
func (f *increment) seal(dst []byte, c chunk, at int64) []byte {
	frames := len(c.records)/longFrame + 1
	dst = slices.Grow(dst, len(c.records)+len(c.long)+frames*(recordHeader+atrest.Overhead))
	for records := c.records; len(records) > 0; {
		n := 0
		for n < len(records) && n < longFrame {
			n += recordHeader + int(binary.LittleEndian.Uint32(records[n:]))
		}
		start := len(dst)
		dst = append(dst, make([]byte, recordHeader)...)
		text := records[:min(n, len(records))]
		if records = records[len(text):]; n > len(text) { // join the two parts where they will be encrypted in place
			text = append(append(dst[len(dst):], text...), c.long...)
		}
		dst = f.cipher.Seal(dst, text, placeOf(at+int64(start)))
		sealed := dst[start+recordHeader:]
		binary.LittleEndian.PutUint32(dst[start:], uint32(len(sealed)))
		binary.LittleEndian.PutUint32(dst[start+4:], crcOf(sealed))
	}
	return dst
}

// openIncrement opens a file of the log.
func (l *AOF) openIncrement(p part) (*increment, error) {
	mode := os.O_RDWR
	if l.readOnly {
		mode = os.O_RDONLY
	}
	f, err := os.OpenFile(l.path(p.name), mode, 0)
	if err != nil {
		return nil, err
	}
	b := make([]byte, atrest.HeaderSize)
	n, err := f.ReadAt(b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, errors.Join(err, f.Close())
	}
	c, err := l.o.Keys.Open(b[:n], l.path(p.name))
	if errors.Is(err, atrest.ErrDamaged) { // its beginning is torn, and is made again
		c, err = l.o.Keys.New(), nil
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &increment{f, c}, nil
}

// noteKey notes whether all files are encrypted with the first key. If not, a rewrite is due.
func (l *AOF) noteKey() {
	l.keyID.Store(nil)
	want := l.o.Keys.Keys().ID()
	for _, p := range append([]part{l.parts.base}, l.parts.incrs...) {
		if p.name == "" {
			continue
		}
		if id, err := atrest.KeyOf(l.path(p.name)); err != nil || id != want {
			return
		}
	}
	l.keyID.Store(&want)
}

// hasFirstKey tells whether all files are encrypted with the first key, or in the clear if
// there is none.
func (l *AOF) hasFirstKey() bool {
	id := l.keyID.Load()
	return id != nil && *id == l.o.Keys.Keys().ID()
}
