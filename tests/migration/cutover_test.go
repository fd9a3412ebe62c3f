//go:build unix

package migration

import (
	"bytes"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestCutoverWaitsForASwapInTheBacklog(t *testing.T) {
	t.Parallel()
	from, to := startStandalone(t), startStandalone(t)
	source, target := dial(t, from), dial(t, to)
	m := migrate(t, from, to, patient)
	m.await("caught up")
	must(t, m.cmd.Process.Signal(syscall.SIGSTOP))
	for range 200 { // each FLUSHDB takes three round trips to replay
		source.run("SET flushed v")
		source.run("FLUSHDB")
	}
	source.run("SET swapped v")
	source.run("SWAPDB 0 2")
	m.request("cutover")
	must(t, m.cmd.Process.Signal(syscall.SIGCONT))
	m.exits(0, "Cutover complete")
	target.expect("KEYS *", "[]")
	target.run("SELECT 2")
	target.expect("KEYS *", "[swapped]")
}

func TestCutoverInterruptedByANewCopyIsReported(t *testing.T) {
	t.Parallel()
	from, to := startStandalone(t), startStandalone(t)
	dial(t, from).run("SET swapped v")
	m := migrate(t, swapDuringCutovers(t, from, 1), to, patient)
	m.request("cutover")
	m.await("Copying again")
	m.await("cutover was aborted")
	dial(t, from).expect("SET kept v", "OK")
	m.cutOver()
	target := dial(t, to)
	target.expect("KEYS *", "[kept]")
	target.run("SELECT 2")
	target.expect("KEYS *", "[swapped]")
}

func TestAutomaticCutoverGivesUpAfterRepeatedFailures(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	from, to := startStandalone(t), startStandalone(t)
	migrate(t, swapDuringCutovers(t, from, 6), to, patient, "--cutover").exits(1, "gave up after 6 tries")
	dial(t, from).expect("SET writable v", "OK")
}

// swapDuringCutovers returns the address of a proxy for addr. In each of the first n cutovers, the
// proxy runs SWAPDB just before it forwards CLIENT PAUSE.
func swapDuringCutovers(t *testing.T, addr string, n int64) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	source := dial(t, addr)
	var cutovers atomic.Int64
	inspect := observer(func(request []byte) {
		if bytes.Contains(request, []byte("\nPAUSE\r")) && cutovers.Add(1) <= n {
			source.expect("SWAPDB 0 2", "OK")
		}
	})
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go forward(conn, addr, inspect)
		}
	}()
	return listener.Addr().String()
}

func forward(conn net.Conn, addr string, inspect observer) {
	defer conn.Close()
	server, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	defer server.Close()
	go io.Copy(conn, server)                     //nolint:errcheck // the migration reports a broken connection
	io.Copy(server, io.TeeReader(conn, inspect)) //nolint:errcheck // as above
}

type observer func([]byte)

func (o observer) Write(b []byte) (int, error) {
	o(b)
	return len(b), nil
}
