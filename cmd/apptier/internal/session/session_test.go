package session

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"
)

func TestSignerAcceptsOnlyItsOwnRecentTokens(t *testing.T) {
	signer, want := Signer{[]byte("key"), time.Hour}, Session{User: 7, Handle: "ingrid"}
	token, err := signer.Sign(want, 3)
	if err != nil {
		t.Fatal(err)
	}
	if got, generation, ok := signer.Verify(token); !ok || got != want || generation != 3 {
		t.Errorf("got %+v, %d, %t", got, generation, ok)
	}

	forged := signedPrefix + base64.RawURLEncoding.EncodeToString([]byte(`{"User":1,"Generation":3}`)) + token[strings.LastIndex(token, "."):]
	for name, try := range map[string]struct {
		Signer
		token string
	}{
		"another key":  {Signer{[]byte("another"), time.Hour}, token},
		"too old":      {Signer{signer.Key, -time.Second}, token},
		"another user": {signer, forged},
		"cut off":      {signer, signedPrefix},
		"not signed":   {signer, "token"},
	} {
		if v, _, ok := try.Verify(try.token); ok {
			t.Errorf("%s: accepted %+v", name, v)
		}
	}
}
