package client

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
)

// KeyRing holds the keys of an Encrypted codec by their ids: one with which
// values are sealed, and those with which older ones were. Safe for use by many
// goroutines, so that keys can be rotated while the program runs.
type KeyRing struct {
	mu      sync.RWMutex
	current string
	keys    map[string]cipher.AEAD
}

// NewKeyRing makes a ring with one key of 32 bytes, used for sealing from now on.
func NewKeyRing(id string, key []byte) (*KeyRing, error) {
	r := &KeyRing{keys: map[string]cipher.AEAD{}}
	return r, r.Rotate(id, key)
}

// Rotate adds a key and seals with it from now on. The others still open what
// they sealed. All processes should have the key (Add) before the first rotates.
func (r *KeyRing) Rotate(id string, key []byte) error {
	if err := r.Add(id, key); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current = id
	return nil
}

// Add adds a key that opens values.
func (r *KeyRing) Add(id string, key []byte) error {
	if len(id) == 0 || len(id) > 255 {
		return fmt.Errorf("client: the encryption key ID must be 1 to 255 bytes long, got %d", len(id))
	}
	if len(key) != 32 {
		return fmt.Errorf("client: the encryption key must be 32 bytes long, got %d", len(key))
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return fmt.Errorf("client: cannot use the encryption key: %w", err)
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return fmt.Errorf("client: cannot use the encryption key: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.keys[id] = aead
	return nil
}

// Drop forgets a key that is not the current one: what it sealed reads as absent.
func (r *KeyRing) Drop(id string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if id == r.current {
		return fmt.Errorf("client: cannot drop the current encryption key %q; call Rotate with a new key first", id)
	}
	delete(r.keys, id)
	return nil
}

func (r *KeyRing) sealing() (string, cipher.AEAD) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.current, r.keys[r.current]
}

func (r *KeyRing) opening(id []byte) cipher.AEAD {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.keys[string(id)]
}

// Encrypted wraps a codec with AES-256-GCM. The form is: version byte 1, length
// of the key's id, id, nonce of 12 bytes, sealed value. The cache key is
// associated data: a value moved to another key does not open. Nonces are drawn
// at random: rotate before a key has sealed some billions of values. Compress
// inside, not outside: Encrypted(Compressed(...)).
func Encrypted[T any](inner Codec[T], keys *KeyRing) Codec[T] {
	return &encrypted[T]{inner, keys}
}

type encrypted[T any] struct {
	inner Codec[T]
	keys  *KeyRing
}

const sealedVersion = 1

func (c *encrypted[T]) Append(b []byte, key string, v T) ([]byte, error) {
	plain, err := c.inner.Append(nil, key, v)
	if err != nil {
		return b, err
	}
	id, aead := c.keys.sealing()
	b = append(b, sealedVersion, byte(len(id)))
	b = append(b, id...)
	var nonce [12]byte
	rand.Read(nonce[:])
	b = append(b, nonce[:]...)
	return aead.Seal(b, nonce[:], plain, []byte(key)), nil
}

func (c *encrypted[T]) Decode(key string, b []byte, v *T) error {
	if len(b) < 2 || b[0] != sealedVersion || len(b) < 2+int(b[1])+12 {
		return errors.New("the value is not in the encrypted format; check that all writers use the same codec")
	}
	id, rest := b[2:2+int(b[1])], b[2+int(b[1]):]
	aead := c.keys.opening(id)
	if aead == nil {
		return fmt.Errorf("the value is encrypted with key %q, which is not in the key ring", id)
	}
	plain, err := aead.Open(nil, rest[:12], rest[12:], []byte(key))
	if err != nil {
		return fmt.Errorf("decryption failed: %w", err)
	}
	return c.inner.Decode(key, plain, v)
}
