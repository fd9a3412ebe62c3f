// Package session defines what Darkroom knows about a signed-in user, and checks passwords.
//
// A site with a cache keeps a Session in client.Sessions. Stage 1 has no cache, so it uses a Signer instead.
package session

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"
)

// Session identifies the user of one browser. It holds nothing that the user can edit, because no write would update it.
type Session struct {
	User   int64
	Handle string
}

// Signer makes tokens that contain the session itself. All web servers with the same key accept them, also after the
// site has got a cache. A token cannot be deleted, so the database revokes it: signing out stores its TokenID, and
// "Log out everywhere" increments its user's generation.
type Signer struct {
	Key []byte
	TTL time.Duration
}

const signedPrefix = "signed."

// claims is the content of a token.
type claims struct {
	Session
	Generation int64
	Issued     int64  `json:"Slid"` // Unix seconds
	Nonce      string // makes two sign-ins in the same second differ
}

// Sign returns a token for a session.
func (s Signer) Sign(v Session, generation int64) (token string, err error) {
	b, err := json.Marshal(claims{v, generation, time.Now().Unix(), rand.Text()})
	if err != nil {
		return "", err
	}
	text := base64.RawURLEncoding.EncodeToString(b)
	return signedPrefix + text + "." + s.mac(text), nil
}

// Verify returns the content of a token. ok is false unless Sign has made the token within the TTL.
func (s Signer) Verify(token string) (v Session, generation int64, ok bool) {
	rest, signed := strings.CutPrefix(token, signedPrefix)
	text, mac, _ := strings.Cut(rest, ".")
	if !signed || len(s.Key) == 0 || !hmac.Equal([]byte(mac), []byte(s.mac(text))) {
		return Session{}, 0, false
	}

	var c claims
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || json.Unmarshal(b, &c) != nil || time.Since(time.Unix(c.Issued, 0)) > s.TTL {
		return Session{}, 0, false
	}
	return c.Session, c.Generation, true
}

// TokenID returns a name for a token that is safe to store, because the token cannot be derived from it.
func TokenID(token string) string {
	sum := sha256.Sum256([]byte(token))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

func (s Signer) mac(text string) string {
	m := hmac.New(sha256.New, s.Key)
	m.Write([]byte(text))
	return base64.RawURLEncoding.EncodeToString(m.Sum(nil))
}
