package persist

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/protocol"
)

// Recovery is how an append-only file is read.
type Recovery struct {
	Base     func(ctx context.Context, path string) error // reads the base
	Apply    func(*protocol.Entry) error
	Torn     bool // a torn end is cut off rather than a fault
	Warn     func(text string, args ...any)
	Progress *Progress
}

// OpenAOF opens the append-only file in a folder, made if it is not there, and brings back what
// it holds. fresh: there was none.
func OpenAOF(ctx context.Context, o AOFOptions, r Recovery) (l *AOF, fresh bool, err error) {
	if err := os.MkdirAll(o.Folder, 0o755); err != nil {
		return nil, false, fmt.Errorf("cannot create the append-only log: %w", err)
	}
	l = &AOF{o: o, quit: make(chan struct{}), done: make(chan struct{})}
	m, there, err := l.readManifest()
	if err == nil {
		l.parts = m
		if err = l.recover(ctx, &r); err != nil {
			return nil, false, err
		}
		err = l.openLast()
		l.noteKey()
	}
	if err != nil {
		return nil, false, fmt.Errorf("cannot open the append-only log: %w", err)
	}
	go l.run()
	return l, !there, nil
}

// BeginAOF begins one in a folder, made if it is not there, of a keyspace that may
// hold something already: what is appended counts from the mark of the first Rewrite
// on, which replaces what the folder held.
func BeginAOF(o AOFOptions) (*AOF, error) {
	if err := os.MkdirAll(o.Folder, 0o755); err != nil {
		return nil, err
	}
	l := &AOF{o: o, quit: make(chan struct{}), done: make(chan struct{})}
	m, _, err := l.readManifest()
	if err != nil {
		return nil, err
	}
	l.parts = m
	l.Stale()
	go l.run()
	return l, nil
}

// openLast opens the last file to be written further, or makes the first.
func (l *AOF) openLast() error {
	n := len(l.parts.incrs)
	if n == 0 {
		p := l.incrPart(l.parts.base.seq + 1)
		f, err := l.create(p)
		if err != nil {
			return err
		}
		l.file, l.good = f, f.head()
		l.parts.incrs = []part{p}
		return l.writeManifest(l.parts)
	}
	f, err := l.openIncrement(l.parts.incrs[n-1])
	if err != nil {
		return err
	}
	if !l.o.Keys.Newest(f.cipher) {
		return l.leave(f)
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	l.file, l.good = f, info.Size()
	return nil
}

// leave goes on in a new file, since the last one is not encrypted with the first key.
func (l *AOF) leave(f *increment) error {
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	p := l.incrPart(l.nextSeq())
	next, err := l.create(p)
	if err != nil {
		return err
	}
	l.file, l.good = next, next.head()
	return l.addPart(p)
}

func (l *AOF) recover(ctx context.Context, r *Recovery) error {
	if err := l.checkFiles(); err != nil {
		return err
	}
	for _, p := range l.parts.files() {
		if info, err := os.Stat(l.path(p.name)); err == nil {
			r.Progress.Total.Add(info.Size())
		}
	}
	if b := l.parts.base; b.seq != 0 {
		if err := r.Base(ctx, l.path(b.name)); err != nil {
			if isDamage(err) {
				return fmt.Errorf("%w. Replace the file with an intact copy", err)
			}
			return err
		}
		if info, err := os.Stat(l.path(b.name)); err == nil {
			l.based.Store(info.Size())
		}
	}
	for i, p := range l.parts.incrs {
		if err := l.replay(ctx, r, p, i == len(l.parts.incrs)-1); err != nil {
			return inFile(l.path(p.name), err)
		}
	}
	return nil
}

// replay applies the records of a file. Only the last file may have a torn end, for
// the others were synced before the next was begun.
func (l *AOF) replay(ctx context.Context, r *Recovery, p part, last bool) error {
	f, err := l.openIncrement(p)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	rd := records{in: bufio.NewReaderSize(f, 1<<16), size: info.Size(), cipher: f.cipher}
	err = rd.magic()
	for err == nil {
		if err = ctx.Err(); err == nil {
			err = rd.next(r.Apply)
		}
		r.Progress.Done.Add(rd.took)
	}
	l.bytes.Add(rd.at)
	switch {
	case err == io.EOF:
		return nil
	case err != errTorn && rd.at == 0: // the header is wrong
		return err
	case err != errTorn || !last:
		return fmt.Errorf("at byte %d of %d, %w", rd.at, rd.size, err)
	case !r.Torn:
		return fmt.Errorf("the last record is incomplete (at byte %d of %d). To discard that record, set aof-load-truncated yes", rd.at, rd.size)
	}
	r.Warn("discarded an incomplete record at the end of the append-only log; earlier records are intact", "file", p.name, "at", rd.at, "lost_bytes", rd.size-rd.at)
	if l.readOnly {
		return nil
	}
	if rd.at == 0 {
		return f.begin()
	}
	return errors.Join(f.Truncate(rd.at), f.Sync())
}

var (
	errTorn   = errors.New("the record is truncated")
	errDamage = errors.New("the record is corrupt. Replace the file with an intact copy, or truncate it at that byte and lose its later writes")
)

// records reads a file of the log.
type records struct {
	in   *bufio.Reader
	size int64
	at   int64 // where the next record begins
	took int64 // bytes of the last
	buf  []byte

	cipher *atrest.Cipher // nil: the file is in the clear
	text   []byte         // of an encrypted frame
}

func (r *records) magic() error {
	head := len(r.cipher.Header())
	start, err := r.in.Peek(head + len(aofMagic))
	if err != nil && err != io.EOF { // a file that cannot be read must not be emptied
		return err
	}
	if !bytes.HasPrefix(start, r.cipher.Header()) {
		return errTorn
	}
	r.in.Discard(head)
	var b [len(aofMagic)]byte
	if n, err := io.ReadFull(r.in, b[:]); err != nil {
		if string(b[:n]) == aofMagic[:n] {
			return errTorn
		}
		return errors.New("it is not an append-only log written by cached")
	}
	if string(b[:]) != aofMagic {
		return errors.New("it is not an append-only log that this release of cached can read")
	}
	r.at = int64(head + len(b))
	return nil
}

// next reads and applies a record: io.EOF behind the last, errTorn if it is cut off
// or no more than the beginning of one that reaches the end.
func (r *records) next(apply func(*protocol.Entry) error) error {
	r.took = 0
	left := r.size - r.at
	if left == 0 {
		return io.EOF
	}
	var head [recordHeader]byte
	if left < recordHeader {
		return errTorn
	}
	if _, err := io.ReadFull(r.in, head[:]); err != nil {
		return err
	}
	n := int64(binary.LittleEndian.Uint32(head[:]))
	if n > left-recordHeader {
		return r.beyond()
	}
	if int64(cap(r.buf)) < n {
		r.buf = make([]byte, n)
	}
	b := r.buf[:n]
	if _, err := io.ReadFull(r.in, b); err != nil {
		return err
	}
	if n == 0 || crcOf(b) != binary.LittleEndian.Uint32(head[4:]) {
		return r.tornOrDamaged()
	}
	if err := r.run(b, apply); err != nil {
		return err
	}
	r.took = recordHeader + n
	r.at += r.took
	return nil
}

// searched is how far behind a length that reaches beyond the end a whole frame is looked for.
const searched = 2 << 20

// beyond tells a record that was cut off from one whose length was changed: whole ones follow
// that. In the clear nobody can tell, since a value may hold the bytes of records.
func (r *records) beyond() error {
	if r.cipher == nil {
		return errTorn
	}
	rest, err := io.ReadAll(io.LimitReader(r.in, searched))
	if err != nil {
		return err
	}
	for i := 0; i+recordHeader < len(rest); i++ {
		n, frame := int(binary.LittleEndian.Uint32(rest[i:])), rest[i+recordHeader:]
		if n < atrest.Overhead || n > len(frame) || crcOf(frame[:n]) != binary.LittleEndian.Uint32(rest[i+4:]) {
			continue
		}
		if _, err := r.cipher.Unseal(nil, frame[:n], placeOf(r.at+recordHeader+int64(i))); err == nil {
			return errDamage
		}
	}
	return errTorn
}

// run applies the entries of a record, or of all records of an encrypted frame.
func (r *records) run(b []byte, apply func(*protocol.Entry) error) (err error) {
	if r.cipher == nil {
		return each(b, apply)
	}
	if r.text, err = r.cipher.Unseal(r.text[:0], b, placeOf(r.at)); err != nil {
		return errtext.Classify(err, fmt.Errorf("decryption failed because %w", errDamage))
	}
	for rest := r.text; len(rest) > 0; {
		n := recordHeader + int(binary.LittleEndian.Uint32(rest)) // as seal was given it
		if err := each(rest[recordHeader:n], apply); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// tornOrDamaged classifies an invalid record. It is torn if the rest of the file is empty or zeros,
// which a file system may leave of writes that it had only made room for.
func (r *records) tornOrDamaged() error {
	for {
		switch c, err := r.in.ReadByte(); {
		case err == io.EOF:
			return errTorn
		case err != nil:
			return err
		case c != 0:
			return errDamage
		}
	}
}

// each calls apply for the entries of a record.
func each(b []byte, apply func(*protocol.Entry) error) error {
	for len(b) > 0 {
		n, k := binary.Uvarint(b)
		if k <= 0 || n > uint64(len(b)-k) {
			return errDamage
		}
		e, err := protocol.DecodeEntry(b[k : k+int(n)])
		if err != nil {
			return err
		}
		if err := apply(e); err != nil {
			return err
		}
		b = b[k+int(n):]
	}
	return nil
}
