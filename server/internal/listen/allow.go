package listen

import (
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/ratelimit"
)

// allowSettings maps the setting of each port to the setting of its allow list.
var allowSettings = map[string]string{
	"port": "port-allow", "tls-port": "tls-port-allow", "cluster-port": "cluster-port-allow", "cluster-replica-port": "cluster-port-allow",
	"bus-port": "bus-port-allow", "http-port": "http-port-allow", "sentinel-port": "sentinel-port-allow",
}

// AllowSettings returns the names of the settings whose change requires AllowLists.Load.
func AllowSettings() []string { return slices.Compact(slices.Sorted(maps.Values(allowSettings))) }

// AllowLists holds the networks that may connect to each port. An empty list admits every address.
type AllowLists struct {
	cfg     *config.Config
	logger  *slog.Logger
	lists   atomic.Pointer[map[string][]netip.Prefix] // by the port's setting
	refused ratelimit.Limiter                         // counts refusals and limits their log lines
}

// NewAllowLists returns the lists of the current configuration.
func NewAllowLists(cfg *config.Config, logger *slog.Logger) *AllowLists {
	a := &AllowLists{cfg: cfg, logger: logger}
	a.Load()
	return a
}

// Load applies the current configuration to new connections.
func (a *AllowLists) Load() {
	lists := make(map[string][]netip.Prefix)
	for port, setting := range allowSettings {
		lists[port] = a.cfg.Networks(setting)
	}
	a.lists.Store(&lists)
}

// Admits returns the filter of a port, which is named by its setting. Loopback addresses are always
// admitted, because a local user could change the list anyway.
func (a *AllowLists) Admits(port string) func(from netip.Addr) bool {
	return func(from netip.Addr) bool {
		from = from.Unmap().WithZone("")
		list := (*a.lists.Load())[port]
		return len(list) == 0 || from.IsLoopback() || slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Contains(from) })
	}
}

// Refused returns the number of Redis clients that were refused because of their address.
func (a *AllowLists) Refused() uint64 { return a.refused.Total() }

// refusal returns the network.Endpoint.Refusal of a port.
func (a *AllowLists) refusal(port string) func(from netip.Addr) []byte {
	var w protocol.Writer
	w.Error(errNotAllowed(allowSettings[port]))
	reply, _ := w.Bytes()
	admits := a.Admits(port)
	return func(from netip.Addr) []byte {
		if !from.IsValid() || admits(from) {
			return nil
		}
		if n := a.refused.Failed(from, time.Now()); n > 0 {
			a.logger.Warn("refused a client whose address is not listed in the "+allowSettings[port]+" setting (logged at most once per minute per address)",
				"client", from.String(), "list", allowSettings[port], "refused_since_last_line", n)
		}
		return reply
	}
}
