package server

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
)

func TestWhoGuessesPasswordsWaitsAndHoldsUpNobody(t *testing.T) {
	suite.Extended(t)
	srv := start(t, "--requirepass", "secret")
	guesser, other := dial(t, srv), dial(t, srv)
	other.expect("AUTH secret", "OK")
	began := time.Now()
	for i := range 16 {
		guesser.expect(fmt.Sprint("AUTH wrong", i), string(protocol.ErrWrongPass))
	}
	if took := time.Since(began); took < 500*time.Millisecond {
		t.Errorf("16 guesses took %v", took)
	}
	guesser.send("AUTH wrong", "HELLO 3 AUTH default secret", "GET a")
	other.expect("SET a 1", "OK", "PING", "PONG")
	dial(t, srv).expect("AUTH secret", "OK", "GET a", "1") // from the same address, a second later
	if got := string(guesser.reply().Str); got != string(protocol.ErrWrongPass) {
		t.Errorf("got %q", got)
	}
	guesser.reply()
	if got := string(guesser.reply().Str); got != "1" {
		t.Errorf("got %q", got)
	}
	if got := other.text("INFO stats"); !strings.Contains(got, "acl_access_denied_auth:17\r\n") {
		t.Error(got)
	}
}

func TestCredentialsOfAuthAndHello(t *testing.T) {
	table, _, err := newTable()
	if err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"AUTH secret":                            "default secret true",
		"AUTH web secret":                        "web secret true",
		"HELLO 3 SETNAME auth AUTH web secret":   "web secret true",
		"HELLO 3 AUTH decoy x AUTH admin secret": "admin secret true",
		"HELLO 3":                                "  false",
	} {
		args := bytes.Fields([]byte(line))
		user, password, given := credentialsOf(table.Lookup(args[0]), args)
		if got := fmt.Sprintf("%s %s %v", user, password, given); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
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
	for end := time.Now().Add(sureToCome); !strings.Contains(c.text("INFO stats"), "cached_tls_refused_total:1\r\n"); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal(c.text("INFO stats"))
		}
	}
}
