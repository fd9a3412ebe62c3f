package bus

import (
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
