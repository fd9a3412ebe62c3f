package atrest

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync/atomic"
)

// Ring has the keys that are in force, which may change while files are open: a Cipher keeps
// its own. A nil Ring, and one that was never given Keys, encrypts nothing. Safe for any
// number of goroutines.
type Ring struct{ keys atomic.Pointer[Keys] }

// ErrKey says that a file is encrypted with a key that the node does not have. The file is
// as good as ever.
var ErrKey = errors.New("the encryption key is missing")

// keyError is an ErrKey that says what to do.
type keyError struct{ text string }

func (e *keyError) Error() string { return e.text }
func (e *keyError) Unwrap() error { return ErrKey }

var noKeys = &Keys{off: true}

// Use puts keys in force.
func (r *Ring) Use(k *Keys) { r.keys.Store(k) }

// Keys are those in force.
func (r *Ring) Keys() *Keys {
	if r != nil {
		if k := r.keys.Load(); k != nil {
			return k
		}
	}
	return noKeys
}

// The beginning of an encrypted file:
//
//	magic  8 bytes   "CENC" 0 0 0 1; the last is the version of this form
//	key    8 bytes   the key's ID
//	salt   32 bytes  random; the file's own key comes of both
const (
	magic    = "CENC\x00\x00\x00\x01"
	saltSize = 32

	// HeaderSize is how many bytes Header returns and Open wants.
	HeaderSize = len(magic) + idSize + saltSize
	// Overhead is how much longer Seal makes its text.
	Overhead = 12 + 16
)

// Cipher encrypts one file. Safe for any number of goroutines.
type Cipher struct {
	aead   cipher.AEAD
	id     string
	header []byte
}

// New returns the cipher of a file that is about to be written, nil if it is to be in the clear.
func (r *Ring) New() *Cipher {
	k := r.Keys()
	if k.off {
		return nil
	}
	id, _ := hex.DecodeString(k.list[0].id) //nolint:errcheck // ParseKeys made it
	header := append([]byte(magic), id...)
	header = append(header, make([]byte, saltSize)...)
	rand.Read(header[len(header)-saltSize:]) //nolint:errcheck // never fails
	return k.list[0].cipher(header)
}

// Encrypted tells whether a file that begins with b is encrypted.
func Encrypted(b []byte) bool { return bytes.HasPrefix(b, []byte(magic)) }

// Open returns the cipher of the file that begins with b, nil if that is in the clear. The
// name is for the error if the key is missing.
func (r *Ring) Open(b []byte, name string) (*Cipher, error) {
	if !Encrypted(b) {
		return nil, nil
	}
	if len(b) < HeaderSize {
		return nil, fmt.Errorf("%s: %w: the header has only %d of %d bytes", name, ErrDamaged, len(b), HeaderSize)
	}
	id := hex.EncodeToString(b[len(magic) : len(magic)+idSize])
	keys := r.Keys()
	if err := keys.Missing(id, name); err != nil {
		return nil, err
	}
	return keys.find(id).cipher(bytes.Clone(b[:HeaderSize])), nil
}

func (k *key) cipher(header []byte) *Cipher {
	block, err := aes.NewCipher(derive(k.secret, header[len(header)-saltSize:], "cached encrypted file", keySize))
	if err != nil {
		panic("internal error: cannot create a cipher: " + err.Error()) // the length is fixed
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic("internal error: cannot create a cipher: " + err.Error()) // the block is AES
	}
	return &Cipher{aead: aead, id: k.id, header: header}
}

// Newest tells whether a file is as a new one would be: encrypted with the first key, or in the clear.
func (r *Ring) Newest(c *Cipher) bool { return c.KeyID() == r.Keys().ID() }

// Header is what the file begins with: nothing if it is in the clear.
func (c *Cipher) Header() []byte {
	if c == nil {
		return nil
	}
	return slices.Clip(c.header)
}

// KeyID names the key of the file; "" of a nil Cipher: it is in the clear.
func (c *Cipher) KeyID() string {
	if c == nil {
		return ""
	}
	return c.id
}

// Seal appends the text, encrypted, to dst. The text must either begin at the end of dst or not overlap
// its buffer. It can be opened at the same place only.
func (c *Cipher) Seal(dst, text, place []byte) []byte { return c.aead.Seal(dst, nil, text, place) }

// ErrDamaged says that bytes were changed, moved or lost.
var ErrDamaged = errors.New("encrypted data is corrupt or truncated")

// Unseal appends what Seal was given to dst, which may be the beginning of an own buffer.
func (c *Cipher) Unseal(dst, sealed, place []byte) ([]byte, error) {
	b, err := c.aead.Open(dst, nil, sealed, place)
	if err != nil {
		return nil, fmt.Errorf("%w (integrity check failed)", ErrDamaged)
	}
	return b, nil
}

// KeyIn names the key that some bytes are encrypted with, wherever the header stands in them;
// "": there is none, so they are in the clear.
func KeyIn(b []byte) string {
	i := bytes.Index(b, []byte(magic))
	if i < 0 || len(b) < i+HeaderSize {
		return ""
	}
	return hex.EncodeToString(b[i+len(magic) : i+len(magic)+idSize])
}

// KeyOf names the key that a file is encrypted with; "": it is in the clear.
func KeyOf(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close() //nolint:errcheck // it was only read
	b := make([]byte, HeaderSize)
	n, err := io.ReadFull(f, b)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return "", err
	}
	return KeyIn(b[:n]), nil
}

// Missing is the error that Open returns for a file with this key; nil: the key is here.
func (k *Keys) Missing(id, name string) error {
	if id == "" || k.find(id) != nil {
		return nil
	}
	remedy := "set encryption-key-file to a file that contains the missing key"
	if k.path != "" {
		remedy = fmt.Sprintf("add the missing key as the last line of %s", k.path)
	}
	return &keyError{fmt.Sprintf("%s is encrypted with key %s, but that key is not configured; %s", name, id, remedy)}
}
