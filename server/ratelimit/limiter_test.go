package ratelimit

import (
	"crypto/rand"
	"encoding/binary"
	"net/netip"
	"testing"
	"time"
)

var one, other = netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")

// guess returns an attempt with a new password.
func guess(from netip.Addr) Attempt { return Attempt{From: from, Password: []byte(rand.Text())} }

func TestFailuresSlowDownTheirAddressAloneAndAreForgiven(t *testing.T) {
	var l Logins
	now := time.Unix(1000, 0)
	var waits []time.Duration
	for range 30 {
		waits = append(waits, l.Delay(guess(one), now))
		l.Failed(guess(one), now)
	}
	for i, want := range map[int]time.Duration{0: 0, 9: 0, 10: 16 * time.Millisecond, 13: 128 * time.Millisecond, 16: time.Second, 29: time.Second} {
		if waits[i] != want {
			t.Errorf("after %d failures: %v, want %v", i, waits[i], want)
		}
	}
	if d := l.Delay(guess(other), now); d != 0 {
		t.Errorf("another address waits %v", d)
	}
	if d := l.Delay(guess(one), now.Add(8*time.Second)); d != 0 {
		t.Errorf("8 s later it waits %v", d)
	}
	if l.addresses.Total() != 30 {
		t.Errorf("total %d", l.addresses.Total())
	}
}

func TestAHostOfIPv6IsItsNetwork(t *testing.T) {
	var l Logins
	now := time.Unix(1000, 0)
	for range 20 {
		l.Failed(guess(netip.MustParseAddr("2001:db8:0:1::").Next()), now)
	}
	if l.Delay(guess(netip.MustParseAddr("2001:db8:0:1:ffff::9")), now) == 0 || l.Delay(guess(netip.MustParseAddr("2001:db8:0:2::1")), now) != 0 {
		t.Error("not by networks of 64 bits")
	}
}

func TestMemoryAndLogAreBounded(t *testing.T) {
	var l Limiter
	now := time.Unix(1000, 0)
	lines, told := 0, 0
	for i := range 3 * maxAddresses {
		var b [4]byte
		binary.BigEndian.PutUint32(b[:], uint32(i))
		if n := l.Failed(netip.AddrFrom4(b), now); n > 0 {
			lines++
			told += n
		}
	}
	if len(l.from) != maxAddresses || lines != maxLogged {
		t.Errorf("%d addresses, %d lines", len(l.from), lines)
	}
	now = now.Add(logEvery)
	if told += l.Failed(one, now); told != int(l.Total()) {
		t.Errorf("the log tells of %d failures of %d", told, l.Total())
	}
	if l.Failed(one, now) != 0 {
		t.Error("an address is logged twice in a minute")
	}
}
