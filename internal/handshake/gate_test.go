package handshake

import (
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// gateLoad counts the handshakes that pass through a gate.
type gateLoad struct {
	Gate
	running, ended atomic.Int64
}

// arrive adds handshakes that take the given time.
func (l *gateLoad) arrive(count int, takes time.Duration, completes bool) {
	for range count {
		go l.Enter(Arrival{Conn: &Conn{}, Run: func() bool {
			l.running.Add(1)
			time.Sleep(takes)
			l.running.Add(-1)
			l.ended.Add(1)
			return completes
		}})
	}
	synctest.Wait()
}

// drain waits until count handshakes have ended, and returns the most that ran together.
func (l *gateLoad) drain(count int64) (peak int64) {
	for l.ended.Load() < count {
		peak = max(peak, l.running.Load())
		synctest.Sleep(stallTime / 2)
	}
	return peak
}

func TestGateLimitsABurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l gateLoad
		l.arrive(2000, stallTime/3, true)
		if waiting := ReadStats().Waiting; waiting != 2000-Places {
			t.Errorf("%d handshakes wait, want %d", waiting, 2000-Places)
		}
		if peak := l.drain(2000); peak != Places {
			t.Errorf("%d handshakes ran together, want %d", peak, Places)
		}
	})
}

func TestHealthyPeersPassStalledOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l gateLoad
		l.arrive(2000, 10*time.Second, false)
		for round := range int64(9) {
			l.arrive(20, time.Millisecond, true)
			time.Sleep(4 * stallTime)
			if ended := l.ended.Load(); ended != 20*(round+1) {
				t.Errorf("after %d s, %d healthy handshakes have ended", round, ended)
			}
			time.Sleep(time.Second - 4*stallTime)
		}
		if peak := l.drain(2000 + 9*20); peak >= maxPlaces {
			t.Errorf("stalled peers took %d places", peak)
		}
	})
}

func TestGateDropsAWaitingSocketWhosePeerHasLeft(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("other systems notice a hang-up only when they read")
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	peer, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	sock, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer sock.Close()

	g, dropped := Gate{running: maxPlaces}, make(chan struct{})
	g.Enter(Arrival{Conn: &Conn{Conn: sock}, Drop: func() { close(dropped) }})
	peer.Close()
	select {
	case <-dropped:
	case <-time.After(30 * time.Second):
		t.Error("the socket still waits")
	}
}
