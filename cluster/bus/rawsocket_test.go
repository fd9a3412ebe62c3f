package bus

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// pairOfTCP returns both ends of a connection.
func pairOfTCP(t *testing.T) (a, b net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if a, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close() })
	if b, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	return a, b
}

func TestOutletWritesAllBytes(t *testing.T) {
	suite.Extended(t)
	a, b := pairOfTCP(t)
	sent := make([]byte, 24<<20) // more than sockets hold: the writer has to wait
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range sent {
		sent[i] = byte(rng.Uint32())
	}
	wrote := make(chan error, 1)
	go func() {
		n, err := connWriter(a).Write(sent)
		if err == nil && n != len(sent) {
			err = io.ErrShortWrite
		}
		a.Close()
		wrote <- err
	}()
	got, err := io.ReadAll(connReader(b))
	if err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d bytes arrived of %d, %v", len(got), len(sent), err)
	}
	if err := <-wrote; err != nil {
		t.Error(err)
	}
}

func TestLetsEndWithTheConnection(t *testing.T) {
	a, b := pairOfTCP(t)
	for _, side := range []func() error{
		func() error { _, err := connReader(a).Read(make([]byte, 1)); return err },
		func() error {
			var err error
			for out := connWriter(b); err == nil; {
				_, err = out.Write(make([]byte, 1<<20))
			}
			return err
		},
	} {
		ended := make(chan error, 1)
		go func() { ended <- side() }()
		time.Sleep(20 * time.Millisecond) // it waits, most likely
		a.Close()
		b.Close()
		select {
		case err := <-ended:
			if err == nil {
				t.Errorf("a closed connection gave %v", err)
			}
		case <-time.After(time.Minute):
			t.Fatal("who waits for a connection does not hear of its end")
		}
		a, b = pairOfTCP(t)
	}
}

func TestAnOutletTellsThatNobodyIsThere(t *testing.T) {
	a, b := pairOfTCP(t)
	b.Close()
	out := connWriter(a)
	for end := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		if _, err := out.Write([]byte("x")); err != nil {
			return
		}
		if time.Now().After(end) {
			t.Fatal("writes to nobody go well")
		}
	}
}
