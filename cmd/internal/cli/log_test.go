package cli

import (
	"bufio"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
)

// startPiped is startProcess with standard output and error in a pipe of the test's.
func startPiped(t *testing.T, args ...string) (p *process, reader *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	defer w.Close()
	free, err := port.Free()
	if err != nil {
		t.Fatal(err)
	}
	p = &process{t: t, port: strconv.Itoa(free)}
	p.cmd = exec.Command(os.Args[0], append([]string{"--port", p.port, "--bind", "127.0.0.1", "--maxmemory", "64mb",
		"--http-port", "0", "--dir", t.TempDir()}, args...)...)
	p.cmd.Env = append(os.Environ(), "TEST_AS_MAIN=1")
	p.cmd.Stdout, p.cmd.Stderr = w, w
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.cmd.Process.Kill(); p.cmd.Wait() })
	return p, r
}

func TestTheServerOutlivesTheReaderOfItsLog(t *testing.T) {
	suite.Long(t)
	for _, members := range [][]string{{}, {"--cluster-enabled", "yes", "--loglevel", "debug"}} {
		p, reader := startPiped(t, append(members, "--enable-debug-command", "yes")...)
		p.say("PING")
		reader.Close()
		for range 3 {
			if got := p.say("DEBUG LOG hello"); got != "+OK" {
				t.Errorf("DEBUG LOG: %q", got)
			}
		}
		if got := p.say("PING"); got != "+PONG" {
			t.Errorf("PING: %q", got)
		}
		p.cmd.Process.Signal(syscall.SIGTERM)
		if exit := p.ended(); exit != 0 {
			t.Errorf("exit %d", exit)
		}
	}
}

// TestALogThatNobodyReadsBlocksNothing: the pipe is full, and more is to be logged than
// may wait. When it is read again it says how much is missing.
func TestALogThatNobodyReadsBlocksNothing(t *testing.T) {
	p, reader := startPiped(t, "--enable-debug-command", "yes")
	line := "DEBUG LOG " + strings.Repeat("x", 1000) + "\r\n"
	p.say("PING")
	c, err := net.Dial("tcp", "127.0.0.1:"+p.port)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := io.WriteString(c, strings.Repeat(line, 3000)+"QUIT\r\n"); err != nil {
		t.Fatal(err)
	}
	c.SetReadDeadline(time.Now().Add(time.Minute))
	if replies, err := io.ReadAll(c); err != nil || string(replies) != strings.Repeat("+OK\r\n", 3001) {
		t.Fatalf("%v after %d bytes of replies", err, len(replies))
	}
	p.cmd.Process.Signal(syscall.SIGTERM)
	missing, last := false, ""
	for s := bufio.NewScanner(reader); s.Scan(); last = s.Text() {
		missing = missing || strings.Contains(s.Text(), "dropped log lines")
	}
	if !missing {
		t.Error("nothing says that lines are missing")
	}
	if exit := p.ended(); exit != 0 {
		t.Errorf("exit %d; last line %s", exit, last)
	}
}

func TestAFullDiskUnderTheLogStopsNothing(t *testing.T) {
	suite.Long(t)
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip(err)
	}
	p := startProcess(t, "--http-port", "0", "--logfile", "/dev/full", "--enable-debug-command", "yes")
	for range 3 {
		if got := p.say("DEBUG LOG hello"); got != "+OK" {
			t.Errorf("DEBUG LOG: %q", got)
		}
	}
	p.cmd.Process.Signal(syscall.SIGTERM)
	if exit := p.ended(); exit != 0 {
		t.Errorf("exit %d", exit)
	}
}

func TestACrashEndsTheProcessThoughNobodyReadsWhy(t *testing.T) {
	p, _ := startPiped(t, "--loglevel", "debug")
	p.say("PING")
	p.cmd.Process.Signal(syscall.SIGQUIT) // Go writes all stacks to standard error
	if exit := p.ended(); exit != 2 {
		t.Errorf("exit %d", exit)
	}
}

func TestALogFileFollowsItsRotation(t *testing.T) {
	log := filepath.Join(t.TempDir(), "server.log")
	p := startProcess(t, "--http-port", "0", "--logfile", log)
	p.say("PING")
	if err := os.Rename(log, log+".1"); err != nil {
		t.Fatal(err)
	}
	p.cmd.Process.Signal(syscall.SIGTERM)
	if exit := p.ended(); exit != 0 {
		t.Errorf("exit %d\n%s", exit, p.out)
	}
	text, err := os.ReadFile(log)
	if err != nil || !strings.Contains(string(text), "shutting down") {
		t.Errorf("%v; the new log holds %q", err, text)
	}
}

// TestAToolThatChangesSomethingOutlivesItsReader: what it began it ends.
func TestAToolThatChangesSomethingOutlivesItsReader(t *testing.T) {
	for _, args := range [][]string{{"import-rdb", "missing.rdb"}, {"drain", "n1"}, {"remove", "n1"}, {"recover", "--lost", "n1"}, {"secret", "--rotate"}} {
		signal.Reset(syscall.SIGPIPE)
		tool(append(args, "--addr", "127.0.0.1:1")...) // where nobody answers
		if !signal.Ignored(syscall.SIGPIPE) {
			t.Errorf("%v does not", args)
		}
	}
	signal.Reset(syscall.SIGPIPE)
}
