package main

import (
	"errors"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == relayCommand {
		main()
	}
	os.Exit(m.Run())
}

func TestARelayAnswersWhenOneFollowerHasTheWrite(t *testing.T) {
	relays, err := threeRelays(0)
	if err != nil {
		t.Fatal(err)
	}
	defer relays.close()
	leader := relays.nodes[2].Addr
	if _, err := aloneDrive(newWay("set", 5, 16, 8000).of(100), leader).run(); err != nil {
		t.Fatal(err)
	}
	for _, follower := range relays.nodes[:2] {
		var status syscall.WaitStatus
		if err := syscall.Kill(follower.Pid(), syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		if _, err := syscall.Wait4(follower.Pid(), &status, syscall.WUNTRACED, nil); err != nil {
			t.Fatal(err)
		}
	}
	c, err := peer.Dial(leader)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Conn().SetReadDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Conn().Write(appendCommand(nil, []string{"SET", "k", "v"})); err != nil {
		t.Fatal(err)
	}
	if n, err := c.Conn().Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("without followers: %d bytes, %v", n, err)
	}
	if err := errors.Join(syscall.Kill(relays.nodes[1].Pid(), syscall.SIGCONT), c.Conn().SetReadDeadline(time.Now().Add(time.Minute))); err != nil {
		t.Fatal(err)
	}
	if reply, err := c.Read(); reply != "OK" {
		t.Errorf("with one follower: %v, %v", reply, err)
	}
}
