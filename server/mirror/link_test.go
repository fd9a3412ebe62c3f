package mirror

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/respconn"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/store"
)

// newTestLink returns a link and the target's end of its connection.
func newTestLink(t *testing.T) (*Mirror, *link, net.Conn) {
	near, far := net.Pipe()
	t.Cleanup(func() { near.Close(); far.Close() })
	conn := respconn.NewWithStallTimeout(near, stallFirst)
	m := &Mirror{o: Options{Logger: slog.New(slog.DiscardHandler)}, parts: make([]partition, 1)}
	return m, &link{conn: conn, peer: 7, pending: map[int]*pipeline{}}, far
}

func TestALinkTimesOutOnlyWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, l, target := newTestLink(t)
		send := func() (time.Duration, error) {
			began := time.Now()
			l.invalidateKey(&m.parts[0], change{key: string(make([]byte, 1<<20))})
			size := l.size()
			go func() {
				for ; size > 0; size -= 4096 {
					time.Sleep(time.Second)
					io.CopyN(io.Discard, target, int64(min(size, 4096))) //nolint:errcheck // the link reports it
				}
				io.WriteString(target, ":1\r\n") //nolint:errcheck // the link reports it
			}()
			err := l.exchange(m)
			return time.Since(began), err
		}
		if took, err := send(); err != nil || took < 10*stallFirst {
			t.Errorf("a slow transfer: %v after %s", err, took)
		}
		began := time.Now()
		l.invalidateKey(&m.parts[0], change{key: "k"})
		if err := l.exchange(m); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) != stallFirst {
			t.Errorf("a stalled transfer: %v after %s", err, time.Since(began))
		}
	})
}

// answer replies to the link's commands in turn, and returns the commands.
func answer(target net.Conn, replies ...string) <-chan []string {
	done := make(chan []string, 1)
	go func() {
		var commands []string
		in := protocol.NewDecoder(target)
		for _, reply := range replies {
			r, _ := in.Read()
			line := ""
			for _, word := range r.Elems {
				line += " " + string(word.Str)
			}
			commands = append(commands, line)
			io.WriteString(target, reply+"\r\n") //nolint:errcheck // the link reports it
		}
		done <- commands
	}()
	return done
}

func TestARefusedValueIsDroppedOnTheTarget(t *testing.T) {
	m, l, target := newTestLink(t)
	commands := answer(target, "-"+string(protocol.ErrOOM), ":1")
	l.apply(&m.parts[0], change{key: "k"}, &keyValue{mark: store.Mark{Writer: 5, Stamp: 100}, payload: []byte("v")})
	if err := l.exchange(m); err != nil {
		t.Fatal(err)
	}
	want := []string{" MIRROR APPLY k 5 7 100 0 v", " MIRROR DROP k 5 100 7"}
	if got := <-commands; !slices.Equal(got, want) || m.parts[0].refused.count() != 1 {
		t.Errorf("sent %q with %d refused keys, want %q with 1", got, m.parts[0].refused.count(), want)
	}
}

func TestHelloRefusesATargetBeforeThePreviousRelease(t *testing.T) {
	const identity = "\r\n+7\r\n+9\r\n:1000"
	for reply, refused := range map[string]bool{
		"*3" + identity: true, // without a protocol version
		fmt.Sprintf("*4%s\r\n:%d", identity, meta.OldestProtocol-1): true,
		fmt.Sprintf("*4%s\r\n:%d", identity, meta.OldestProtocol):   false,
	} {
		m, l, target := newTestLink(t)
		answer(target, reply)
		err := l.hello(m)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "upgrade all of its nodes to "+meta.OldestRelease) {
			t.Errorf("%q: got %v, want a refusal: %t", reply, err, refused)
		}
	}
}

func TestAnUnexpectedReplyEndsTheLink(t *testing.T) {
	for db, reply := range []string{"*0", ":1"} { // to MIRROR APPLY, and to SELECT
		m, l, target := newTestLink(t)
		answer(target, reply)
		l.apply(&m.parts[0], change{db: db, key: "k"}, &keyValue{})
		if err := l.exchange(m); !errors.Is(err, protocol.ErrReply) {
			t.Errorf("reply %s: %v", reply, err)
		}
	}
}
