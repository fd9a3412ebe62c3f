package bus

import (
	"net"
	"strings"
	"testing"
	"time"
)

func TestASilentPeerIsLoggedAsATimeout(t *testing.T) {
	var log logged
	b := newYard(t).open("b", log.option, func(o *Options) { o.DialTimeout = 50 * time.Millisecond })
	attack(t, b, nil)
	eventually(t, "the refusal is logged", func() bool { return log.count() > 0 })
	if !strings.Contains(log.text(), "the handshake timed out") {
		t.Errorf("the log does not name the timeout:\n%s", log.text())
	}
}

func TestAnInterruptedHandshakeIsNotLogged(t *testing.T) {
	for name, reset := range map[string]bool{"the peer resets the connection": true, "the bus closes": false} {
		t.Run(name, func(t *testing.T) {
			var log logged
			b := newYard(t).open("b", log.option, func(o *Options) { o.DialTimeout = time.Minute })
			pending := func() bool {
				b.mu.Lock()
				defer b.mu.Unlock()
				return len(b.others) > 0
			}
			nc, err := net.Dial("tcp", b.Addr())
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			eventually(t, "the handshake begins", pending)
			if reset {
				discard(nc)
				nc.Close()
				eventually(t, "the handshake ends", func() bool { return !pending() })
			}
			b.Close()
			if log.count() > 0 {
				t.Errorf("unexpected warning:\n%s", log.text())
			}
		})
	}
}
