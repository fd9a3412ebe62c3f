package cli

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestMain lets the test's own binary be the program: it is, with TEST_AS_MAIN set.
func TestMain(m *testing.M) {
	if os.Getenv("TEST_AS_MAIN") != "" {
		Main()
		return
	}
	os.Exit(m.Run())
}

func tool(args ...string) (exit int, out, err string) {
	var o, e bytes.Buffer
	exit = run(args, streams{strings.NewReader(""), &o, &e})
	return exit, o.String(), e.String()
}

func TestToolsSayWhatTheyAre(t *testing.T) {
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"version"}, "cached 0."}, {[]string{"--version"}, "cached 0."},
		{[]string{"help"}, "--maxmemory"}, {[]string{"-h"}, "check-config"}, {[]string{"help", "all"}, "lfu-decay-time"},
	} {
		if exit, out, _ := tool(c.args...); exit != 0 || !strings.Contains(out, c.want) {
			t.Errorf("%v: exit %d, no %q in %q", c.args, exit, c.want, out)
		}
	}
}

func TestWordsThatAreNoSubcommand(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("statsu", []byte("maxmemoy 1gb\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args []string
		exit int
		want string
	}{
		{[]string{"statu"}, 2, "did you mean status?"},
		{[]string{"backwards"}, 2, "run cached help to list the subcommands"},
		{[]string{"statsu"}, 1, "statsu:1"}, // a file of this name is there: it is read
		{[]string{"config", "shwo"}, 2, `unknown command "shwo"`},
		{[]string{"missing.conf"}, 1, "no such file"},
		{[]string{"status", "--addr", "127.0.0.1:1"}, 1, "cannot connect to 127.0.0.1:1"},
		{[]string{"hotkeys", "--addr=1"}, 1, "cannot connect to 127.0.0.1:1"},
		{[]string{"status", "--addr", "127.0.0.1:1", "--password-file", "missing"}, 1, "cannot connect to"},
		{[]string{"secret"}, 2, "--new or --rotate"},
		{[]string{"recover"}, 2, "--lost"},
		{[]string{"partitions", "--watch", "--verify"}, 2, "[verify watch]"},
	} {
		if exit, out, err := tool(c.args...); exit != c.exit || !strings.Contains(err, c.want) {
			t.Errorf("%v: exit %d, want %d and %q: %s%s", c.args, exit, c.exit, c.want, out, err)
		}
	}
}

// TestEachSubcommandHelps tells what it does, exits with 0, and says nothing on stderr.
func TestEachSubcommandHelps(t *testing.T) {
	for _, c := range newRootCommand().Commands() {
		for _, args := range [][]string{{c.Name(), "--help"}, {"help", c.Name()}} {
			exit, out, err := tool(args...)
			if exit != 0 || err != "" || !strings.HasPrefix(out, "usage: cached "+c.Use) {
				t.Errorf("%v: exit %d: %s%s", args, exit, out, err)
			}
		}
	}
}

func TestCheckConfigTellsWhatBecomesOfTheData(t *testing.T) {
	dir := t.TempDir()
	file, dump := filepath.Join(dir, "redis.conf"), filepath.Join(dir, "dump.rdb")
	if err := os.WriteFile(file, []byte("dir "+dir+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		snapshot string
		exit     int
		want     string
	}{
		{"", 0, "the node will start empty. It will write the snapshot " + dump + " at shutdown and on the schedule set by save 3600 1"},
		{"REDIS0099", 1, "Redis RDB version 99, but cached supports only"},
	} {
		if c.snapshot != "" {
			if err := os.WriteFile(dump, []byte(c.snapshot), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if exit, out, _ := tool("check-config", file); exit != c.exit || !strings.Contains(out, c.want) {
			t.Errorf("exit %d, %s\nwant %d, %s", exit, out, c.exit, c.want)
		}
	}
}

func TestCheckConfigNamesTheFault(t *testing.T) {
	file := filepath.Join(t.TempDir(), "c.conf")
	os.WriteFile(file, []byte("port 7000\nmaxmemoy 1gb\n"), 0o600)
	exit, out, _ := tool("check-config", file)
	if exit != 1 || !strings.Contains(out, "c.conf:2") || !strings.Contains(out, "maxmemory") {
		t.Errorf("exit %d: %s", exit, out)
	}
	if exit, out, _ := tool("check-config", "--port", "7000"); exit != 0 {
		t.Errorf("exit %d: %s", exit, out)
	}
}

func TestAnOpenDoorWithoutAPasswordIsRefused(t *testing.T) {
	exit, _, err := tool("--bind", "0.0.0.0", "--port", "1")
	if exit != 1 || !strings.Contains(err, "requirepass") || !strings.Contains(err, "protected-mode") {
		t.Errorf("exit %d: %s", exit, err)
	}
}

func TestATakenPortIsAClearError(t *testing.T) {
	l, port := taken(t)
	defer l.Close()
	exit, _, err := tool("--port", port, "--bind", "127.0.0.1", "--http-port", "0")
	if exit != 1 || !strings.Contains(err, port) || !strings.Contains(err, "in use") {
		t.Errorf("exit %d: %s", exit, err)
	}
}

func taken(t *testing.T) (net.Listener, string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return l, port
}

// process is the program itself as a process.
type process struct {
	t    *testing.T
	cmd  *exec.Cmd
	out  *bytes.Buffer
	port string
}

func startProcess(t *testing.T, args ...string) *process {
	t.Helper()
	return startProcessWithFile(t, nil, args...)
}

// startProcessWithFile puts file, which has at most one element, before all flags.
func startProcessWithFile(t *testing.T, file []string, args ...string) *process {
	t.Helper()
	free, err := port.Free()
	if err != nil {
		t.Fatal(err)
	}
	p := &process{t: t, out: new(bytes.Buffer), port: strconv.Itoa(free)}
	p.cmd = suite.EndWithParent(exec.Command(os.Args[0], slices.Concat(file, []string{"--port", p.port, "--bind", "127.0.0.1", "--maxmemory", "64mb"}, args)...))
	p.cmd.Dir = t.TempDir()
	p.cmd.Env = append(os.Environ(), "TEST_AS_MAIN=1")
	p.cmd.Stdout, p.cmd.Stderr = p.out, p.out
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.cmd.Process.Kill(); p.cmd.Wait() })
	return p
}

// say sends an inline command once the server answers, and returns its first
// line.
func (p *process) say(command string) string {
	p.t.Helper()
	var conn net.Conn
	var err error
	for range 6000 {
		if conn, err = net.Dial("tcp", "127.0.0.1:"+p.port); err == nil {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	if err != nil {
		p.t.Fatalf("nobody answers: %v\n%s", err, p.out)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	fmt.Fprintf(conn, "%s\r\n", command)
	b := make([]byte, 512)
	n, _ := conn.Read(b)
	line, _, _ := strings.Cut(string(b[:n]), "\r")
	return line
}

// ended waits for the process and returns its exit code.
func (p *process) ended() int {
	p.t.Helper()
	done := make(chan error, 1)
	go func() { done <- p.cmd.Wait() }()
	select {
	case <-done:
		return p.cmd.ProcessState.ExitCode()
	case <-time.After(time.Minute):
		p.t.Fatalf("still running\n%s", p.out)
		return -1
	}
}

func TestASignalEndsTheServerInOrder(t *testing.T) {
	dir := t.TempDir()
	p := startProcess(t, "--pidfile", filepath.Join(dir, "pid"), "--unixsocket", filepath.Join(dir, "sock"), "--http-port", "0")
	if got := p.say("PING"); got != "+PONG" {
		t.Fatalf("PING: %q", got)
	}
	p.cmd.Process.Signal(syscall.SIGTERM)
	if exit := p.ended(); exit != 0 {
		t.Errorf("exit %d\n%s", exit, p.out)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	if !strings.Contains(p.out.String(), `"msg":"cached is ready"`) {
		t.Errorf("no start line in JSON: %s", p.out)
	}
}

func TestAClientEndsTheServer(t *testing.T) {
	p := startProcess(t, "--http-port", "0")
	p.say("SHUTDOWN")
	if exit := p.ended(); exit != 0 {
		t.Errorf("exit %d\n%s", exit, p.out)
	}
}

func TestATakenHTTPPortMattersOnlyWhenAskedFor(t *testing.T) {
	l, port := taken(t)
	defer l.Close()
	exit, _, err := tool("--port", "1", "--unixsocket", filepath.Join(t.TempDir(), "s"), "--bind", "127.0.0.1", "--port", "0", "--http-port", port)
	if exit != 1 || !strings.Contains(err, port) {
		t.Errorf("exit %d: %s", exit, err)
	}
}
