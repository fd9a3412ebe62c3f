package server

import (
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
)

// allowSettings are the lists of who may connect, by the port that each is for.
var allowSettings = map[string]string{
	"port": "port-allow", "tls-port": "tls-port-allow", "cluster-port": "cluster-port-allow",
	"bus-port": "bus-port-allow", "http-port": "http-port-allow",
}

// allowLists are those in force, by port. One that is empty lets everybody in.
type allowLists struct {
	atomic.Pointer[map[string][]netip.Prefix]
}

func (srv *Server) adoptAllowLists() error {
	lists := make(map[string][]netip.Prefix)
	for port, setting := range allowSettings { // order: each has its own entry
		lists[port] = srv.config.Networks(setting)
	}
	srv.allowed.Store(&lists)
	return nil
}

// Admits tells who may connect to a port, by the name of its setting. This machine always may:
// whoever is there could change the list.
func (srv *Server) Admits(port string) func(from netip.Addr) bool {
	return func(from netip.Addr) bool {
		from = from.Unmap().WithZone("")
		list := (*srv.allowed.Load())[port]
		return len(list) == 0 || from.IsLoopback() || slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Contains(from) })
	}
}

// refusalAt is what clients read whom a port's list keeps out.
func (srv *Server) refusalAt(port string) func(from netip.Addr) []byte {
	admits, text := srv.Admits(port), refusalOf(errNotAllowed(allowSettings[port]))
	return func(from netip.Addr) []byte {
		if !from.IsValid() || admits(from) {
			return nil
		}
		if n := srv.rejected.kept.Failed(from, time.Now()); n > 0 {
			srv.logger.Warn("refused a client whose address is not allowed (logged at most once per minute per address)",
				"client", from.String(), "list", allowSettings[port], "refused_since_last_line", n)
		}
		return text
	}
}

// openBus has the bus keep out whom its list does not name.
func (srv *Server) openBus(o bus.Options) (*bus.Bus, error) {
	o.Admits = srv.Admits("bus-port")
	if srv.o.OpenBus != nil {
		return srv.o.OpenBus(o) //nolint:wrapcheck // stands for the bus's own
	}
	return bus.Open(o) //nolint:wrapcheck // told with what failed
}
