package manual

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/config"
)

// patience is how long a line may take to succeed.
const patience = time.Minute

// clientPorts are the ports of the nodes in the documents. Each bus port is 10000 higher.
var clientPorts = []string{"6379", "6380", "6381", "6382", "6383", "6384"}

// session is a reader with a shell in an empty folder.
type session struct {
	t     *testing.T
	root  string // of the module
	dir   string
	bin   string
	ports map[string]string // as documents say them -> free ones
	jobs  []*job
	token string // the latest lease token in a reply; it replaces the one that the page shows
}

type job struct {
	cmd  *exec.Cmd
	done chan struct{} // closed when the process has ended
}

func open(t *testing.T, root string) *session {
	s := &session{t: t, root: root, dir: t.TempDir(), bin: peer.Binary(t), ports: map[string]string{}}
	for _, p := range clientPorts {
		s.ports[p], s.ports["1"+p] = port.Of(port.Addr(t)), port.Of(port.Addr(t))
	}
	s.trace("requests.csv.gz")
	return s
}

// trace writes what "cached simulate" plays: a thousand keys, the low ones more often.
func (s *session) trace(name string) {
	s.t.Helper()
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	for i := range 10_000 {
		fmt.Fprintf(z, "%d,100\n", i*i%1000)
	}
	if err := z.Close(); err != nil {
		s.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(s.dir, name), b.Bytes(), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func (s *session) block(b block) {
	for i := 0; i < len(b.lines); i++ {
		line := strings.TrimSpace(b.lines[i])
		switch {
		case line == "" || line[0] == '#':
		case b.reason != "":
			if err := check(s.root, line); err != nil {
				s.t.Errorf("%s: %v", line, err)
			}
		case b.kind == "redis":
			s.send(line)
		case b.kind == "console":
			typed, ok := strings.CutPrefix(line, "$ ")
			if !ok {
				s.t.Fatalf("%q answers nothing", line)
			}
			var want []string
			for i+1 < len(b.lines) && !strings.HasPrefix(b.lines[i+1], "$ ") {
				i++
				want = append(want, b.lines[i])
			}
			s.run(typed, want)
		default:
			s.run(line, nil)
		}
	}
}

// send has a node run a command of Redis, as soon as it serves.
func (s *session) send(line string) {
	s.t.Helper()
	ask := func() error {
		c, err := peer.Dial("127.0.0.1:" + s.ports["6379"])
		if err != nil {
			return err
		}
		defer c.Close()
		_, err = c.Do(words(line)...)
		return err
	}
	for end := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		err := ask()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			s.t.Fatalf("%s: %v", line, err)
		}
	}
}

// command is a line as it is run.
type command struct {
	name       string
	args       []string
	dir        string
	background bool
	serves     bool // until it is told to end
}

// run does what a line says, until it succeeds and answers what is wanted.
func (s *session) run(line string, want []string) {
	s.t.Helper()
	w := words(leaseToken.ReplaceAllLiteralString(line, s.token))
	if w[0] == "kill" {
		s.kill(w[1:])
		return
	}
	if len(w) == 2 && w[0] == "rm" && filepath.IsLocal(w[1]) { // later steps may depend on the file's absence
		if err := os.Remove(filepath.Join(s.dir, w[1])); err != nil {
			s.t.Fatalf("%s: %v", line, err)
		}
		return
	}
	c, err := s.command(w)
	switch {
	case errors.Is(err, errChecked):
		return
	case err != nil:
		s.t.Fatalf("%s: %v", line, err)
	case c.serves:
		j := s.start(c)
		if !c.background {
			s.await(j)
			j.end(syscall.SIGTERM)
			s.jobs = s.jobs[:len(s.jobs)-1]
		}
		return
	}
	for end := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		got, err := output(c.dir, c.name, c.args...)
		if (err == nil || isFinding(c, err)) && answers(got, want) {
			if token := leaseToken.FindString(got); token != "" {
				s.token = token
			}
			return
		}
		if time.Now().After(end) {
			s.t.Fatalf("%s: %v\n%s\nwant:\n%s", line, err, got, strings.Join(want, "\n"))
		}
	}
}

// errChecked says that a line was checked and is not to run.
var errChecked = errors.New("checked")

// asksNode tells whether a tool of cached has the flag --addr.
func (s *session) asksNode(args []string) bool {
	help, err := output(s.dir, s.bin, append(slices.Clone(args), "--help")...)
	return err == nil && strings.Contains(help, "--addr ")
}

// isFinding tells whether cached doctor ended with what it found on this machine.
func isFinding(c command, err error) bool {
	var ended *exec.ExitError
	return len(c.args) > 0 && c.args[0] == "doctor" && errors.As(err, &ended) && (ended.ExitCode() == 3 || ended.ExitCode() == 4)
}

func (s *session) command(w []string) (command, error) {
	c := command{dir: s.dir, background: w[len(w)-1] == "&"}
	w = slices.DeleteFunc(w, func(word string) bool { return word == "&" || word[0] == '>' })
	for i, word := range w {
		for said, free := range s.ports {
			word = regexp.MustCompile(`\b`+said+`\b`).ReplaceAllString(word, free)
		}
		w[i] = word
	}
	if len(w) > 2 && w[0] == "go" && w[1] == "run" && w[2] == "./cmd/cached" {
		w = append([]string{"cached"}, w[3:]...)
	}
	first := "127.0.0.1:" + s.ports["6379"]
	switch c.name = w[0]; c.name {
	case "cached", "./cached":
		c.name, c.args, c.serves = s.bin, w[1:], serves(w[1:])
		switch {
		case c.serves:
			c.args = append(s.own(c.args), c.args...)
		case !slices.Contains(w, "--addr") && s.asksNode(w[1:]):
			c.args = append(c.args, "--addr", first)
		}
	case "redis-cli", "redis-benchmark":
		if _, err := exec.LookPath(c.name); err != nil {
			s.t.Logf("not run without %s: %s", c.name, w)
			return c, errChecked
		}
		if c.args = w[1:]; !slices.Contains(w, "-p") {
			c.args = append([]string{"-p", s.ports["6379"]}, c.args...)
		}
		if c.name == "redis-cli" {
			c.args = append([]string{"--no-raw"}, c.args...) // format replies as on a terminal
		}
	case "go":
		if w[1] != "run" { // the program is built already
			return c, errors.Join(check(s.root, strings.Join(w, " ")), errChecked)
		}
		c.dir, c.args = s.root, append(w[1:], "redis://"+first)
	default:
		if err := check(s.root, strings.Join(w, " ")); err != nil {
			return c, err
		}
		return c, errChecked
	}
	return c, nil
}

// serves tells whether the program cached would run a node.
func serves(args []string) bool { return len(args) == 0 || strings.HasPrefix(args[0], "--") }

// own are the flags that keep a node to ports of the test's.
func (s *session) own(args []string) []string {
	client, bus := s.ports["6379"], s.ports["16379"]
	for _, n := range clientPorts[1:] {
		if slices.Contains(args, s.ports[n]) {
			client, bus = s.ports[n], s.ports["1"+n]
		}
	}
	return []string{"--port", client, "--bus-port", bus, "--http-port", "0", "--cluster-port", "0"}
}

func (s *session) start(c command) *job {
	s.t.Helper()
	j := &job{cmd: suite.EndWithParent(exec.Command(c.name, c.args...)), done: make(chan struct{})}
	j.cmd.Dir, j.cmd.Env = c.dir, peer.Env()
	var log bytes.Buffer
	j.cmd.Stdout, j.cmd.Stderr = &log, &log
	if err := j.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	go func() {
		defer close(j.done)
		j.cmd.Wait() //nolint:errcheck // most are killed
	}()
	s.t.Cleanup(func() {
		if j.end(syscall.SIGKILL); s.t.Failed() {
			s.t.Logf("%s said:\n%s", c.args, log.String())
		}
	})
	s.jobs = append(s.jobs, j)
	return j
}

// await waits until a node that runs alone accepts clients.
func (s *session) await(j *job) {
	s.t.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if c, err := net.Dial("tcp", "127.0.0.1:"+s.ports["6379"]); err == nil {
			c.Close()
			return
		}
		select {
		case <-j.done:
			s.t.Fatal("the node ended at once")
		default:
		}
	}
	s.t.Fatal("the node accepts no clients")
}

// kill ends jobs as the shell's kill does: -9 %3.
func (s *session) kill(args []string) {
	s.t.Helper()
	signal := syscall.SIGTERM
	var signalled []*job
	for _, a := range args {
		if a == "-9" {
			signal = syscall.SIGKILL
			continue
		}
		n, err := strconv.Atoi(strings.TrimPrefix(a, "%"))
		if err != nil || n < 1 || n > len(s.jobs) {
			s.t.Fatalf("kill %s: no such job", a)
		}
		s.jobs[n-1].cmd.Process.Signal(signal) //nolint:errcheck // it may have exited already
		signalled = append(signalled, s.jobs[n-1])
	}
	for _, j := range signalled {
		<-j.done
	}
	// A shell reuses the numbers of finished jobs at the end of its job table.
	for len(s.jobs) > 0 && slices.Contains(signalled, s.jobs[len(s.jobs)-1]) {
		s.jobs = s.jobs[:len(s.jobs)-1]
	}
}

func (j *job) end(with syscall.Signal) {
	j.cmd.Process.Signal(with) //nolint:errcheck // gone already is fine
	<-j.done
}

// leaseToken matches a token that LEASE returns.
var leaseToken = regexp.MustCompile(`\b[0-9a-f]{8,}-[0-9a-f]+\b`)

// variable is what differs from run to run: ids of nodes and clusters, amounts of memory.
var variable = regexp.MustCompile(leaseToken.String() + `|\bn?[0-9a-f]{8,}\b|[0-9.]+ (?:[KMG]i)?B\b|127\.0\.0\.1:[0-9]+| +`)

// answers tells whether each wanted line was printed, in this order; "..." stands for any.
func answers(got string, want []string) bool {
	plain := func(s string) string { return strings.TrimSpace(variable.ReplaceAllString(s, " ")) }
	rest := strings.Split(got, "\n")
	for _, w := range want {
		if w == "..." {
			continue
		}
		i := slices.IndexFunc(rest, func(line string) bool { return plain(line) == plain(w) })
		if i < 0 {
			return false
		}
		rest = rest[i+1:]
	}
	return true
}

// check looks at a line that is not run: whether the shell can read it, and whether what it
// names is there.
func check(root, line string) error {
	exported := []string{"CACHED_REQUIREPASS=secret"} // what lines for several hosts say before
	if out, err := output(root, "bash", "-n", "-c", line); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	if arrayAssignment.MatchString(line) {
		return nil
	}
	if inner, in := strings.CutPrefix(line, "("); in { // (umask 077; command > file)
		_, line, _ = strings.Cut(inner, "; ")
		line, _, _ = strings.Cut(line, ")")
	}
	w := slices.DeleteFunc(words(line), func(word string) bool { return word == "&" || word[0] == '>' })
	for strings.Contains(w[0], "=") {
		w = w[1:]
	}
	switch name := filepath.Base(w[0]); {
	case name == "cached" && serves(w[1:]):
		if r := config.Check(w[1:], exported, strings.NewReader("")); r.ExitCode() != 0 {
			return fmt.Errorf("%s", r)
		}
	case name == "cached", name == "redis-cli", name == "kill", name == "curl", name == "export", name == "umask", name == "openssl": // flags and subcommands are checked with all names
	case name == "redis-benchmark", name == "sleep", name == "wait", name == "rm":
	case name == "make":
		if out, err := output(root, "make", append([]string{"-n"}, w[1:]...)...); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
	case name == "go" && slices.Contains([]string{"build", "get", "install", "run", "test"}, w[1]):
		return checkPackages(root, w[1:])
	default:
		return fmt.Errorf("%s is no program that this test knows", w[0])
	}
	return nil
}

// checkPackages looks for the packages and the tests that a go command names.
func checkPackages(root string, args []string) error {
	var dir string
	for _, a := range args {
		if strings.HasPrefix(a, "./") {
			dir = strings.TrimSuffix(a, "/...")
			if _, err := os.Stat(filepath.Join(root, dir)); err != nil {
				return err
			}
		}
	}
	i := slices.Index(args, "-run")
	if i < 0 || args[0] != "test" {
		return nil
	}
	sources, err := filepath.Glob(filepath.Join(root, dir, "*_test.go"))
	if err != nil {
		return err
	}
	for _, f := range sources {
		if text, err := os.ReadFile(f); err == nil && strings.Contains(string(text), "\nfunc "+args[i+1]) {
			return nil
		}
	}
	return fmt.Errorf("%s has no test %s", dir, args[i+1])
}

// arrayAssignment matches a line that only sets a shell array, and so runs no program.
var arrayAssignment = regexp.MustCompile(`^\w+=\([^()]*\)$`)

var word = regexp.MustCompile(`(?:[^\s"']|"[^"]*"|'[^']*')+`)

// words splits a line as a shell does, without its comment.
func words(line string) (list []string) {
	for _, w := range word.FindAllString(line, -1) {
		if w[0] == '#' {
			break
		}
		list = append(list, strings.NewReplacer(`"`, "", "'", "").Replace(w))
	}
	return list
}
