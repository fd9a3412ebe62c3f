package server

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"
	"os"
	"sync/atomic"
)

// maxSpoolFiles limits the disk space of all spools to a multiple of the largest request.
const maxSpoolFiles = 4

// spoolFiles counts the open spool files of the process.
var spoolFiles atomic.Int32

// spool stores bytes in an unlinked file, encrypted with a key that is used once and never saved.
// It uses memory instead if the file cannot be created or written.
type spool struct {
	file             *os.File
	encrypt, decrypt cipher.Stream
	inFile           int
	scratch          []byte
	chunks           [][]byte // they follow the bytes in the file
	inMemory         int
}

func newSpool(dir string) *spool {
	var key, iv [aes.BlockSize]byte
	_, _ = rand.Read(key[:])          // it never fails
	block, _ := aes.NewCipher(key[:]) // the key size is valid
	sp := &spool{encrypt: cipher.NewCTR(block, iv[:]), decrypt: cipher.NewCTR(block, iv[:])}
	if spoolFiles.Add(1) <= maxSpoolFiles {
		if file, err := os.CreateTemp(dir, "request-*.tmp"); err == nil {
			_ = os.Remove(file.Name()) // Windows refuses this until the file is closed
			sp.file, sp.scratch = file, make([]byte, 32<<10)
			return sp
		}
	}
	spoolFiles.Add(-1)
	return sp
}

func (sp *spool) write(b []byte) {
	for len(b) > 0 && sp.file != nil && sp.inMemory == 0 {
		n := min(len(b), len(sp.scratch))
		sp.encrypt.XORKeyStream(sp.scratch, b[:n])
		if _, err := sp.file.Write(sp.scratch[:n]); err != nil {
			break
		}
		sp.inFile, b = sp.inFile+n, b[n:]
	}
	if len(b) > 0 {
		sp.chunks, sp.inMemory = append(sp.chunks, bytes.Clone(b)), sp.inMemory+len(b)
	}
}

// read returns all bytes, with room for spare more. It may be called once.
func (sp *spool) read(spare int) ([]byte, error) {
	b := make([]byte, sp.inFile, sp.inFile+sp.inMemory+spare)
	if sp.inFile > 0 {
		if _, err := sp.file.ReadAt(b, 0); err != nil {
			return nil, fmt.Errorf("cannot read the request from its temporary file: %w", err)
		}
		sp.decrypt.XORKeyStream(b, b)
	}
	for _, chunk := range sp.chunks {
		b = append(b, chunk...)
	}
	return b, nil
}

// close discards the bytes. It may be called more than once.
func (sp *spool) close() {
	if sp.file != nil {
		_ = sp.file.Close()
		_ = os.Remove(sp.file.Name())
		spoolFiles.Add(-1)
	}
	*sp = spool{}
}
