package main

import (
	"net"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
)

// proxy passes connections on to an address, each byte so much later, as a longer
// cable would. What it costs is the client's processor time, not the servers'.
type proxy struct {
	listener net.Listener
	to       string
	delay    time.Duration
}

func listenFor(to, at string, delay time.Duration) (*proxy, error) {
	l, err := net.Listen("tcp", at)
	if err != nil {
		return nil, err
	}
	p := &proxy{listener: l, to: to, delay: delay}
	go p.accept() // ends with the listener
	return p, nil
}

func (p *proxy) close() { p.listener.Close() }

func (p *proxy) accept() {
	for {
		near, err := p.listener.Accept()
		if err != nil {
			return
		}
		far, err := net.Dial("tcp", p.to)
		if err != nil {
			near.Close()
			continue
		}
		go p.pass(near, far)
		go p.pass(far, near)
	}
}

// parcel is bytes that are to arrive at a time.
type parcel struct {
	b  []byte
	at time.Time
}

func (p *proxy) pass(from, to net.Conn) {
	parcels := make(chan parcel, 4096)
	go deliver(parcels, from, to)
	defer close(parcels)
	b := make([]byte, 256<<10)
	for {
		n, err := from.Read(b)
		if err != nil {
			return
		}
		parcels <- parcel{append([]byte(nil), b[:n]...), time.Now().Add(p.delay)}
	}
}

// deliver writes parcels when they are due. A timer of the runtime's may ring a millisecond
// late, which is as long as the way.
func deliver(parcels <-chan parcel, from, to net.Conn) {
	defer to.Close()
	a := alarm.New()
	defer a.Close()
	for c := range parcels {
		if left := time.Until(c.at); left > 0 {
			a.Set(left)
			a.Wait()
		}
		if _, err := to.Write(c.b); err != nil {
			from.Close()
		}
	}
}
