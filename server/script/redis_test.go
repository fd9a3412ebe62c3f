package script

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
)

// realRedis is a Redis server whose Lua is the measure.
type realRedis struct {
	*bufio.Reader
	net.Conn
}

func startRedis(t *testing.T) *realRedis {
	t.Helper()
	bin, err := exec.LookPath("redis-server")
	if err != nil {
		t.Skip("there is no redis-server on the PATH to compare with")
	}
	socket := filepath.Join(t.TempDir(), "s")
	cmd := exec.Command(bin, "--port", "0", "--unixsocket", socket, "--save", "", "--dir", filepath.Dir(socket), "--busy-reply-threshold", "0")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		c, err := net.Dial("unix", socket)
		if err == nil {
			return &realRedis{bufio.NewReader(c), c}
		}
		if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}

// eval returns the string or error that a script returns.
func (r *realRedis) eval(t *testing.T, text string) string {
	t.Helper()
	if _, err := fmt.Fprintf(r.Conn, "*3\r\n$4\r\nEVAL\r\n$%d\r\n%s\r\n$1\r\n0\r\n", len(text), text); err != nil {
		t.Fatal(err)
	}
	line, err := r.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	line = strings.TrimSuffix(line, "\r\n")
	if line[0] != '$' {
		return errorMark + line[1:]
	}
	n, _ := strconv.Atoi(line[1:])
	if n < 0 {
		return "nil"
	}
	b := make([]byte, n+2)
	if _, err := io.ReadFull(r.Reader, b); err != nil {
		t.Fatal(err)
	}
	return string(b[:n])
}

// errorMark begins errors; a script may return what looks like one.
const errorMark = "\x00-"

// limited is eval for programs that may not end.
func (r *rig) limited(text string) string {
	s, err := r.Load(text)
	if err != nil {
		return errorMark + err.Error()
	}
	var out protocol.Writer
	r.Exec(s, nil, nil, &Run{Host: host{r.db}, Limits: Limits{Steps: 10_000_000}}, &out)
	b, _ := out.Bytes()
	reply, _, err := protocol.DecodeReply(b)
	if err != nil {
		r.t.Fatal(err)
	}
	if reply.Kind == protocol.ErrorKind {
		return errorMark + string(reply.Str)
	}
	return flat(reply)
}

// asText makes a program one that returns the text of all its values.
const asText = `
local function values(n, ...)
  local r = {...}
  for i = 1, n do r[i] = tostring(r[i]) end
  return table.concat(r, '|', 1, n)
end
local function main(...)
%s
end
local function all(...) return values(select('#', ...), ...) end
return all(main())`

// TestProgramsDoAsInRedis runs random programs here and in Redis.
func TestProgramsDoAsInRedis(t *testing.T) {
	r := startRedis(t)
	comparePrograms(t, suite.Rounds(150, 400), false, func(text string) string { return r.eval(t, text) })
}
