// Package secret is what the nodes of a cluster have in common and nobody else knows: 32
// random bytes, the text that people put into configurations, and the proof of knowing
// them. A proof is bound to one TLS connection, to the role of its sender, and to
// what was said on it, so that one that was recorded, reflected or passed on by a third
// party is of no use. Package bus has the connections.
package secret

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
)

// Secret is a cluster's secret. Printing one shows its ID.
type Secret struct {
	id    string
	proof []byte // the key of proofs
	text  string
}

const (
	prefix  = "cs1-" // the form of the text
	size    = 32
	textLen = len(prefix) + (size+4)/3*4
)

// ErrText is what Parse says of anything that New did not make.
var ErrText = errors.New("invalid secret")

var errFormat = fmt.Errorf("%w: expected 52 characters starting with cs1-. Use the output of `cached secret --new`", ErrText)

// New makes a secret.
func New() *Secret {
	var key [size]byte
	rand.Read(key[:]) //nolint:errcheck // never fails
	return of(key[:])
}

// Parse reads the text of a secret. Its checksum finds letters that were lost or exchanged,
// so that no node keeps a secret that the others do not have.
func Parse(text string) (*Secret, error) {
	text = strings.TrimSpace(text)
	if len(text) != textLen || !strings.HasPrefix(text, prefix) {
		return nil, errFormat
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(text[len(prefix):])
	if err != nil {
		return nil, errFormat
	}
	s := of(b[:size])
	if s.text != text {
		return nil, fmt.Errorf("%w: its checksum does not match. Check for a typo: the value must be an exact copy of the output of `cached secret --new`", ErrText)
	}
	return s, nil
}

func of(key []byte) *Secret {
	sum := crc32.ChecksumIEEE(key)
	b := append(append(make([]byte, 0, size+4), key...), byte(sum>>24), byte(sum>>16), byte(sum>>8), byte(sum))
	return &Secret{
		id:    hex.EncodeToString(derive(key, "cached cluster secret id", 8)),
		proof: derive(key, "cached cluster secret proof", sha256.Size),
		text:  prefix + base64.RawURLEncoding.EncodeToString(b),
	}
}

func derive(key []byte, use string, n int) []byte {
	b, err := hkdf.Key(sha256.New, key, nil, use, n)
	if err != nil {
		panic("internal error: cannot derive a key: " + err.Error()) // lengths are fixed
	}
	return b
}

// passwordRounds makes guessing at passwords slow: who poses as a node can have a newcomer
// prove one.
const passwordRounds = 600_000

// OfPassword is what proves that a node knows a user's password, of which digest is the
// SHA-256 in hexadecimal. It takes a tenth of a second and more. It has no Text.
func OfPassword(user, digest string) *Secret {
	key, err := pbkdf2.Key(sha256.New, digest, []byte("cached cluster user "+user), passwordRounds, size)
	if err != nil {
		panic("internal error: cannot derive a key: " + err.Error()) // lengths are fixed
	}
	s := of(key)
	s.text = ""
	return s
}

// Text is the secret as people keep it. Do not log it.
func (s *Secret) Text() string { return s.text }

// ID tells secrets apart. It says nothing about them.
func (s *Secret) ID() string { return s.id }

// String implements fmt.Stringer.
func (s *Secret) String() string { return "secret " + s.id }

// GoString implements fmt.GoStringer.
func (s *Secret) GoString() string { return s.String() }

// Role is what a node is in a connection. Proofs of one are none of the other.
type Role byte

// The roles.
const (
	Caller   Role = 'c'
	Listener Role = 'l'
)

// ProofLen is the length of a proof.
const ProofLen = sha256.Size

// Proof is that its sender knows the secret. The exporter is that of the TLS connection
// (RFC 5705), the transcript is all that was sent on it so far.
func (s *Secret) Proof(r Role, exporter []byte, transcript ...[]byte) []byte {
	mac := hmac.New(sha256.New, s.proof)
	mac.Write([]byte{byte(r)})
	for _, b := range append([][]byte{exporter}, transcript...) {
		sum := sha256.Sum256(b) // of one length, so that no two lists are the same bytes
		mac.Write(sum[:])
	}
	return mac.Sum(nil)
}

// Proves tells whether a proof is that of the secret, in a time that says nothing about it.
func (s *Secret) Proves(proof []byte, r Role, exporter []byte, transcript ...[]byte) bool {
	return hmac.Equal(proof, s.Proof(r, exporter, transcript...))
}
