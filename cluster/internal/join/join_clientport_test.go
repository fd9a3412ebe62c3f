package join

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/internal/local"
)

func TestClientPortFixNamesTheBusPort(t *testing.T) {
	for reply, want := range map[string]string{
		"$60\r\na h:1@2 master - 0\nb h:3@4,name myself,master - 0\n": "--join h:4",
		"-NOAUTH Authentication required.\r\n":                        "--join h:17000 (the default",
		"-ERR This instance has cluster support disabled\r\n":         "--cluster-enabled yes",
		"+OK\r\n$30\r\nb h:3@4 myself,master - 0\n":                   "--join h:4",
		"HTTP/1.1 400 Bad Request\r\n":                                "",
		"":                                                            "",
	} {
		got := clientPortFix("h:7000", strings.NewReader(reply))
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("reply %q: got %q, want %q", reply, got, want)
		}
	}
}

// A node that is starting completes handshakes before it handles requests. A probe would make it log a warning.
func TestTheBusPortOfAStartingNodeIsNotProbed(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	open := func(id string) *bus.Bus {
		b, err := bus.Open(bus.Options{Self: id, Listen: "127.0.0.1:0", Log: log})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { b.Close() })
		return b
	}
	starting := open("starting")
	j := testJoiner(t, local.Options{NodeID: "joining", OpenBus: func(o bus.Options) (*bus.Bus, error) { return open(o.Self), nil }})
	if err := j.peers.OpenBus(); err != nil {
		t.Fatal(err)
	}
	if _, err := j.hello(starting.Addr()); err == nil {
		t.Fatal("a bus without handlers answered")
	}
	starting.Close()
	if refused := starting.Stats().Refused; refused != 0 {
		t.Errorf("the starting node refused %d connections", refused)
	}
}
