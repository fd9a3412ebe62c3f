package handshake

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func oneTurn() *scheduler { return &scheduler{turns: func() int { return 1 }, yield: func() {}} }

func present() bool { return false }

func TestOrderOfTurns(t *testing.T) {
	for name, c := range map[string]struct {
		queues []Queue
		wait   time.Duration
		want   []int
	}{
		"a short wait keeps the order":    {[]Queue{Clients, Clients, Clients}, 0, []int{0, 1, 2}},
		"a backlog serves the newest":     {[]Queue{Clients, Clients, Clients}, 2 * standingBacklog, []int{2, 1, 0}},
		"started handshakes go first":     {[]Queue{Clients, started, Clients}, 2 * standingBacklog, []int{1, 2, 0}},
		"no listener can starve the rest": {[]Queue{HTTP, HTTP, Clients, Clients}, 0, []int{0, 2, 1, 3}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := oneTurn()
			s.acquire(Clients, present)
			var got []int
			for i, q := range c.queues {
				go func() {
					s.acquire(q, present)
					got = append(got, i)
					s.free()
				}()
				synctest.Wait()
			}
			time.Sleep(c.wait)
			s.free()
			if synctest.Wait(); !slices.Equal(got, c.want) {
				t.Errorf("%s: got %v, want %v", name, got, c.want)
			}
		})
	}
}

func TestOtherWorkRunsAfterEachCycle(t *testing.T) {
	for perCycle, want := range map[int]int{1: 12, 4: 3} {
		s, yields := oneTurn(), 0
		s.yield = func() { yields++ }
		for range 12 {
			s.acquire(Clients, present)
			s.release(time.Millisecond, perCycle)
		}
		if s.acquire(Clients, present); yields != want {
			t.Errorf("%d yields with %d per cycle, want %d", yields, perCycle, want)
		}
	}
}

func TestAPeerThatHasLeftDoesNotStayInTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := oneTurn()
		s.acquire(Clients, present)
		if s.acquire(Clients, func() bool { return true }) || s.readStats().Waiting != 0 {
			t.Errorf("it got a turn, or still waits: %+v", s.readStats())
		}
	})
}

func TestOnlyWastedWorkSlowsABacklogDown(t *testing.T) {
	for result, want := range map[error]time.Duration{nil: 0, io.EOF: backOff * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			s, start := oneTurn(), time.Now()
			s.acquire(Clients, present)
			time.AfterFunc(2*standingBacklog, func() {
				s.count(result, time.Millisecond)
				s.release(time.Millisecond, 1)
			})
			s.acquire(Clients, present)
			if got := time.Since(start) - 2*standingBacklog; got != want {
				t.Errorf("after the result %v, the pause was %v, want %v", result, got, want)
			}
		})
	}
}

var errComputed = errors.New("the server has processed the ClientHello")

// serve returns a client's socket, and a function that runs the server's handshake.
func serve(t *testing.T, s *scheduler) (client *net.TCPConn, run func() error) {
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	client, err = net.DialTCP("tcp", nil, ln.Addr().(*net.TCPAddr))
	must(t, err)
	sock, err := ln.Accept()
	must(t, errors.Join(err, ln.Close()))
	t.Cleanup(func() { must(t, errors.Join(client.Close(), sock.Close())) })
	config := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return nil, errComputed }}
	c := &Conn{Conn: sock}
	return client, func() error { return c.run(s, tls.Server(c, config), time.Hour) }
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writeOnly makes a client stop after its ClientHello.
type writeOnly struct{ net.Conn }

func (writeOnly) Read([]byte) (int, error) { return 0, io.EOF }

func sendHello(sock net.Conn) {
	_ = tls.Client(writeOnly{sock}, &tls.Config{ServerName: "localhost"}).Handshake()
}

func TestASilentPeerHoldsNoTurn(t *testing.T) {
	s := oneTurn()
	s.yield = awaitIdle
	silent, run := serve(t, s)
	_, err := silent.Write([]byte{recordHandshake, 3, 1, 0, 1, 1}) // a complete record with one byte of a message
	must(t, err)
	go run() //nolint:errcheck // it fails when the test closes the socket
	for s.readStats().Busy == 0 {
		time.Sleep(time.Millisecond)
	}
	client, run := serve(t, s)
	if sendHello(client); !errors.Is(run(), errComputed) {
		t.Error("the second handshake did not run")
	}
}

func TestNothingIsComputedForAPeerThatHasLeft(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports a hang-up behind unread bytes")
	}
	s := oneTurn()
	s.acquire(Clients, present)
	client, run := serve(t, s)
	sendHello(client)
	must(t, client.CloseWrite())
	if err := run(); !IsHangUp(err) || s.readStats().Abandoned != 1 {
		t.Errorf("got %v and %+v", err, s.readStats())
	}
}

func FuzzRecords(f *testing.F) {
	f.Add([]byte{23, 3, 3, 0, 2, 7, 7, 23, 3, 3, 0, 0, 23, 3, 3, 1, 0, 9}, uint8(2))
	f.Add([]byte{23, 3, 3, 0, 1, 7, 23, 3, 3, 0, 1, 8, 23}, uint8(200))
	f.Fuzz(func(t *testing.T, stream []byte, size uint8) {
		var r Records
		buf := make([]byte, int(size)+1)
		for start, at := 0, 0; at < len(stream); {
			end := len(stream) + 1
			if start+headerSize <= len(stream) {
				end = start + headerSize + int(stream[start+3])<<8 + int(stream[start+4])
			}
			want := stream[at:min(end, len(stream), at+len(buf))]
			if at += len(want); at == end {
				start = end
			}
			if n := r.Copy(buf, stream[at-len(want):]); !bytes.Equal(buf[:n], want) || r.Partial() != at-start {
				t.Fatalf("up to %d: got %v with %d partial bytes, want %v", at, buf[:n], r.Partial(), want)
			}
		}
	})
}
