package bus

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Whoever connects costs a place, memory and the key exchange of TLS before it has proven
// anything. So handshakes are bounded: how many are under way, of all and of one network, and of
// strangers how many begin in a second.
//
// Hosts that were greeted since the start, on connections from either side, are no strangers.
// They have places of their own, so that members come in however many others knock. Where all
// places are taken the oldest handshake ends: an honest one takes milliseconds, and whoever
// waits longest is likely to say nothing at all.

const (
	maxHandshakes     = 128               // of strangers; and as many of hosts that are known
	networkHandshakes = maxHandshakes / 4 // of one network
	maxNetworks       = 4096              // remembered

	// What strangers may begin in a second, and at once. TLS takes some 0.5 ms of each.
	strangersRate = 128
	networkRate   = 32
	networkBurst  = 2 * networkRate
)

// handshakes are those under way on accepted connections.
type handshakes struct {
	mu               sync.Mutex // guards what follows
	known, strangers []*handshake
	greeted          map[string]bool // hosts that are known
	rates            map[string]*allowance
	all              allowance
}

// handshake is one of them.
type handshake struct {
	nc      net.Conn
	network string
}

// begin takes a place for a handshake; nil: there is none.
func (s *handshakes) begin(nc net.Conn, now time.Duration) *handshake {
	addr := nc.RemoteAddr().String()
	h := &handshake{nc, networkOf(addr)}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.greeted[hostOf(addr)] {
		s.known = place(s.known, h)
		return h
	}
	if !s.allow(h.network, now) {
		return nil
	}
	s.strangers = place(s.strangers, h)
	return h
}

// place adds a handshake, and ends the oldest where there are too many.
func place(under []*handshake, h *handshake) []*handshake {
	same := func(o *handshake) bool { return o.network == h.network }
	count := 0
	for _, o := range under {
		if same(o) {
			count++
		}
	}
	oldest := -1
	switch {
	case count >= networkHandshakes:
		oldest = slices.IndexFunc(under, same)
	case len(under) >= maxHandshakes:
		oldest = 0
	}
	if oldest >= 0 {
		under[oldest].nc.Close()
		under = slices.Delete(under, oldest, oldest+1)
	}
	return append(under, h)
}

// allow takes note of a stranger's handshake; false: there were too many lately.
func (s *handshakes) allow(network string, now time.Duration) bool {
	a := s.rates[network]
	if a == nil {
		if len(s.rates) >= maxNetworks {
			maps.DeleteFunc(s.rates, func(_ string, a *allowance) bool { return a.full(now, networkRate) })
		}
		if len(s.rates) >= maxNetworks {
			return false
		}
		if s.rates == nil {
			s.rates = map[string]*allowance{}
		}
		a = &allowance{}
		s.rates[network] = a
	}
	return a.take(now, networkRate, networkBurst) && s.all.take(now, strangersRate, strangersRate)
}

// end frees the place of a handshake.
func (s *handshakes) end(h *handshake) {
	s.mu.Lock()
	defer s.mu.Unlock()
	is := func(o *handshake) bool { return o == h }
	s.known, s.strangers = slices.DeleteFunc(s.known, is), slices.DeleteFunc(s.strangers, is)
}

// knows reports whether the host of addr has been greeted.
func (s *handshakes) knows(addr string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.greeted[hostOf(addr)]
}

// know takes note of a host that was greeted.
func (s *handshakes) know(addr string) {
	host := hostOf(addr)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.greeted == nil {
		s.greeted = map[string]bool{}
	}
	if len(s.greeted) < maxNetworks {
		s.greeted[host] = true
	}
}

// forget makes all hosts strangers: nothing was proven before.
func (s *handshakes) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.greeted = nil
}

// allowance is a number that grows with time up to a bound. The zero value is at the bound.
type allowance struct {
	used float64 // as of last
	last time.Duration
}

func (a *allowance) pass(now time.Duration, rate float64) {
	a.used, a.last = max(0, a.used-rate*(now-a.last).Seconds()), now
}

func (a *allowance) full(now time.Duration, rate float64) bool {
	a.pass(now, rate)
	return a.used == 0
}

// take takes one, if there is one left.
func (a *allowance) take(now time.Duration, rate, most float64) bool {
	a.pass(now, rate)
	if a.used+1 > most {
		return false
	}
	a.used++
	return true
}

// networkOf is what counts as one stranger: an address, or the 2^64 that one customer has of IPv6.
func networkOf(addr string) string {
	host := hostOf(addr)
	ip, err := netip.ParseAddr(host)
	if err != nil || ip.Unmap().Is4() {
		return host
	}
	p, err := ip.WithZone("").Prefix(64)
	if err != nil {
		return host
	}
	return p.String()
}
