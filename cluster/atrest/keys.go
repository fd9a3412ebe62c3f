package atrest

import (
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/cachedserver/cached/internal/textfile"
)

// Keys are those of a key file: each is a line of 64 hexadecimal digits, the newest comes
// first. New files are encrypted with that one; the others read what is older. If the first
// line is "none", new files are in the clear. Lines that begin with # are comments.
type Keys struct {
	path string // of the key file
	list []key
	off  bool // new files are in the clear
}

type key struct {
	secret []byte
	id     string // tells keys apart, and says nothing about them
}

const (
	keySize = 32
	idSize  = 8
	noKey   = "none"
)

// ReadKeys reads a key file; an empty path names none.
func ReadKeys(path string) (*Keys, error) {
	if path == "" {
		return &Keys{off: true}, nil
	}
	text, err := textfile.ReadFile(path)
	if b, hexErr := hex.DecodeString(filepath.Base(path)); errors.Is(err, fs.ErrNotExist) && hexErr == nil && len(b) == keySize {
		return nil, errors.New("encryption-key-file looks like a key instead of a path. Save the key in a file, and give the path of that file")
	} else if err != nil {
		return nil, fmt.Errorf("cannot read encryption-key-file: %w", err)
	}
	k, err := ParseKeys(string(text))
	if err != nil {
		return nil, fmt.Errorf("encryption-key-file %s: %w", path, err)
	}
	k.path = path
	return k, nil
}

// ParseKeys reads the text of a key file. It never shows a line in a fault: it may be a key with a letter wrong.
func ParseKeys(text string) (*Keys, error) {
	k := &Keys{}
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		switch {
		case line == "" || line[0] == '#':
			continue
		case line == noKey && !k.off && len(k.list) == 0:
			k.off = true
			continue
		}
		b, err := hex.DecodeString(line)
		if err != nil || len(b) != keySize {
			return nil, fmt.Errorf("line %d is not a valid encryption key; a key is 64 hexadecimal digits, as printed by `openssl rand -hex 32`", i+1)
		}
		k.list = append(k.list, key{b, hex.EncodeToString(derive(b, nil, "cached encryption key id", idSize))})
	}
	if len(k.list) == 0 && !k.off {
		return nil, errors.New("the file contains no key. If the data is already encrypted, restore the original key. Otherwise, generate one with `openssl rand -hex 32`")
	}
	return k, nil
}

// derive makes a key for one use.
func derive(secret, salt []byte, use string, n int) []byte {
	b, err := hkdf.Key(sha256.New, secret, salt, use, n)
	if err != nil {
		panic("internal error: cannot derive an encryption key: " + err.Error()) // lengths are fixed
	}
	return b
}

// ID names the key of new files; "": they are in the clear.
func (k *Keys) ID() string {
	if k.off {
		return ""
	}
	return k.list[0].id
}

func (k *Keys) find(id string) *key {
	for i := range k.list {
		if k.list[i].id == id {
			return &k.list[i]
		}
	}
	return nil
}
