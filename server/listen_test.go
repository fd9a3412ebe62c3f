package server

import (
	"log/slog"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/port"
)

// freePort is one that nobody listens at now.
func freePort(t *testing.T) string {
	t.Helper()
	p, err := port.Free()
	if err != nil {
		t.Fatal(err)
	}
	return strconv.Itoa(p)
}

func startAt(t *testing.T, port string) *Server {
	t.Helper()
	srv := buildWith(t, Options{Logger: slog.New(slog.DiscardHandler)}, "--port", port, "--bind", "127.0.0.1")
	if err := srv.Listen(); err != nil {
		t.Fatal(err)
	}
	return srv
}

func reaches(addr string) bool {
	c, err := net.Dial("tcp", addr)
	if err == nil {
		c.Close()
	}
	return err == nil
}

func TestDoorsMoveUnderClientsThatStay(t *testing.T) {
	first, second := freePort(t), freePort(t)
	srv := startAt(t, first)
	set := func(pairs ...string) error { return srv.config.Set(pairs, true) }
	guest := dial(t, srv)
	guest.Expect("PING", "PONG") // who is not accepted yet goes with the door

	if err := set("port", second); err != nil {
		t.Fatal(err)
	}
	if reaches("127.0.0.1:"+first) || !reaches("127.0.0.1:"+second) || srv.Addr() != "127.0.0.1:"+second {
		t.Errorf("after port %s: at %s", second, srv.Addr())
	}
	guest.Expect("PING", "PONG")
	if got := guest.Info("tcp_port"); got != second {
		t.Errorf("tcp_port:%s", got)
	}
	if err := set("bind", "127.0.0.1 127.0.0.2"); err != nil {
		t.Fatal(err)
	}
	if !reaches("127.0.0.2:"+second) || !reaches("127.0.0.1:"+second) {
		t.Error("an address was added at the same port, and one of the two is not open")
	}
	if err := set("bind", "127.0.0.2"); err != nil {
		t.Fatal(err)
	}
	if reaches("127.0.0.1:" + second) {
		t.Error("an address that was taken out is open")
	}
}

func TestADoorThatCannotMoveStaysWhereItIs(t *testing.T) {
	port := freePort(t)
	srv := startAt(t, port)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for _, pairs := range [][]string{
		{"port", strconv.Itoa(taken.Addr().(*net.TCPAddr).Port)},
		{"bind", "192.0.2.1"},
		{"port", "0"},
	} {
		err := srv.config.Set(pairs, true)
		if err == nil || !strings.Contains(err.Error(), "CONFIG SET failed") {
			t.Errorf("%q: %v", pairs, err)
		}
		if !reaches("127.0.0.1:"+port) || srv.config.String("port") != port || srv.config.String("bind") != "127.0.0.1" {
			t.Errorf("%q: the door is not where it was: %s", pairs, srv.Addr())
		}
	}
}
