package request

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"sync/atomic"

	"github.com/cachedserver/cached/internal/spool"
)

// maxSpoolFiles limits the disk space of all spools to a multiple of the largest request.
const maxSpoolFiles = 4

// spoolFiles counts the open spool files of the process.
var spoolFiles atomic.Int32

// Spool stores bytes in an encrypted temporary file.
// It uses memory instead if the file cannot be created or written.
type Spool struct {
	file     *os.File
	writer   *spool.Writer
	inFile   spool.Block
	chunks   [][]byte // they follow the bytes in the file
	inMemory int
}

func newSpool(dir string) *Spool {
	if spoolFiles.Add(1) <= maxSpoolFiles && dir != "" {
		if file, err := spool.Create(dir, "request-*.tmp"); err == nil {
			return &Spool{file: file, writer: spool.NewWriter(file, 0, make([]byte, 32<<10))}
		}
	}
	spoolFiles.Add(-1)
	return &Spool{}
}

func (sp *Spool) write(b []byte) {
	if len(b) == 0 {
		return
	}
	if sp.file != nil {
		sp.writer.Append(b)
		if block, err := sp.writer.Flush(); err == nil {
			sp.inFile = block
			return
		}
	}
	sp.chunks, sp.inMemory = append(sp.chunks, bytes.Clone(b)), sp.inMemory+len(b)
}

// Load returns all bytes, with room for spare more.
func (sp *Spool) Load(spare int) ([]byte, error) {
	b, err := sp.inFile.Load(sp.inMemory + spare)
	if err != nil {
		return nil, fmt.Errorf("cannot read the request from its temporary file: %w", err)
	}
	for _, chunk := range sp.chunks {
		b = append(b, chunk...)
	}
	return b, nil
}

// reader returns all bytes as a stream.
func (sp *Spool) reader() io.Reader {
	parts := []io.Reader{sp.inFile.Reader()}
	for _, chunk := range sp.chunks {
		parts = append(parts, bytes.NewReader(chunk))
	}
	return io.MultiReader(parts...)
}

// Close discards the bytes. It may be called more than once.
func (sp *Spool) Close() {
	if sp.file != nil {
		spool.Discard(sp.file)
		spoolFiles.Add(-1)
	}
	*sp = Spool{}
}

// InFile returns the number of bytes in the file.
func (sp *Spool) InFile() int64 { return sp.inFile.Size }

// InMemory returns the number of bytes that are not in the file.
func (sp *Spool) InMemory() int { return sp.inMemory }
