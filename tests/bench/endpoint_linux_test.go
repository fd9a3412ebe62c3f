package main

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"
)

// serveReply starts a server that gives the same reply to every request, and returns its address.
func serveReply(t *testing.T, reply string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go func() {
				defer c.Close()
				for lines := bufio.NewScanner(c); lines.Scan(); {
					if strings.HasPrefix(lines.Text(), "*") {
						io.WriteString(c, reply) //nolint:errcheck // the client may have disconnected
					}
				}
			}()
		}
	}()
	return l.Addr().String()
}

func TestARunFailsOnErrorsAndOnRemovingNothing(t *testing.T) {
	for reply, want := range map[string]string{":1\r\n": "", ":0\r\n": "changed nothing", "$-1\r\n": "changed nothing", "*1\r\n-ERR no\r\n": "ERR no"} {
		p := endpoint{addrs: []string{serveReply(t, reply)}}
		if err := p.connect(4); err != nil {
			t.Fatal(err)
		}
		_, err := p.run(&expander{load: commandLoad{command: "DEL k:$i", refill: "SET k:$i v", depth: 3}}, 20)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("reply %q: got error %v, want %q", reply, err, want)
		}
		p.sockets.close()
	}
}
