package listen

import (
	"log/slog"
	"net/netip"
	"time"

	"github.com/cachedserver/cached/server/ratelimit"
)

// LogFailedHandshakes returns a network.Options.HandshakeFailed that counts failed TLS handshakes in l, and logs them.
func LogFailedHandshakes(l *ratelimit.Limiter, logger *slog.Logger) func(from netip.Addr, err error) {
	return func(from netip.Addr, err error) {
		if n := l.Failed(from, time.Now()); n > 0 {
			logger.Warn("TLS handshake with a client failed (logged at most once per minute per address)",
				"client", from.String(), "err", err, "failed_since_last_line", n)
		}
	}
}
