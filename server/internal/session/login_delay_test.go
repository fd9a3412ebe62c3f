package session_test

import (
	"crypto/tls"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/servertest"
)

func TestWhoGuessesPasswordsWaitsAndHoldsUpNobody(t *testing.T) {
	suite.Extended(t)
	srv := start(t, "--requirepass", "secret")
	guesser, other := dial(t, srv), dial(t, srv)
	other.Expect("AUTH secret", "OK")
	began := time.Now()
	for i := range 16 {
		guesser.Expect(fmt.Sprint("AUTH wrong", i), string(protocol.ErrWrongPass))
	}
	if took := time.Since(began); took < 500*time.Millisecond {
		t.Errorf("16 guesses took %v", took)
	}
	guesser.Send("AUTH wrong", "HELLO 3 AUTH default secret", "GET a")
	other.Expect("SET a 1", "OK", "PING", "PONG")
	dial(t, srv).Expect("AUTH secret", "OK", "GET a", "1") // from the same address, a second later
	if got := string(guesser.Reply().Str); got != string(protocol.ErrWrongPass) {
		t.Errorf("got %q", got)
	}
	guesser.Reply()
	if got := string(guesser.Reply().Str); got != "1" {
		t.Errorf("got %q", got)
	}
	if got := other.Text("INFO stats"); !strings.Contains(got, "acl_access_denied_auth:17\r\n") {
		t.Error(got)
	}
}

func TestRefusedTLSClientsAreCounted(t *testing.T) {
	dir := t.TempDir()
	peer.Authority(t, dir)
	srv := start(t, "--tls-port", "1", "--tls-cert-file", dir+"/cert.pem", "--tls-key-file", dir+"/key.pem", "--tls-ca-cert-file", dir+"/cert.pem")
	if c, err := tls.Dial("tcp", srv.AddrTLS(), &tls.Config{InsecureSkipVerify: true}); err == nil { // and no certificate of its own
		c.Read(make([]byte, 1))
		c.Close()
	}
	c := dial(t, srv)
	for end := time.Now().Add(servertest.SureToCome); !strings.Contains(c.Text("INFO stats"), "cached_tls_refused_total:1\r\n"); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal(c.Text("INFO stats"))
		}
	}
}
