package client

import (
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
)

func TestRetryKeepsPipelineOrder(t *testing.T) {
	// The server refuses the first attempt of a command that ends in "!", and loses the outcome of one that ends in "?".
	for _, tc := range []struct {
		name, pipeline string
		resent         string
		resentBySlot   string // in a Redis Cluster
	}{
		{"overtaken write", "DEL a !,RPUSH a x", "", ""},
		{"overtaken read", "GET a !,SET a x", "", ""},
		{"all refused", "DEL a !,RPUSH a !", "DEL a !,RPUSH a !", "DEL a !,RPUSH a !"},
		{"refused tail", "DEL a x,RPUSH a !", "RPUSH a !", "RPUSH a !"},
		{"later read", "SET a !,GET a x", "SET a !,GET a x", "SET a !,GET a x"},
		{"only reads", "GET a !,GET a x", "GET a !,GET a x", "GET a !,GET a x"},
		{"earlier write in doubt", "SET a ?,SET a !", "", ""},
		{"later write in doubt", "SET a !,SET a ?", "", ""},
		{"earlier write given up", "DEL a !,RPUSH a x,RPUSH a !", "", ""},
		{"other slot", "SET a !,SET b x", "", "SET a !"},
		{"later write without keys", "SET a !,FLUSHALL x", "", ""},
	} {
		for _, layout := range []string{"standalone", "cached cluster", "Redis Cluster"} {
			t.Run(tc.name+"/"+layout, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var seen sync.Map
					s := &fakeServer{standalone: layout == "standalone", reply: func(_ net.Conn, command string) string {
						switch _, again := seen.LoadOrStore(command, true); {
						case command == "CLUSTER SLOTS" && layout == "Redis Cluster":
							return "*1\r\n*3\r\n:0\r\n:16383\r\n*3\r\n+a\r\n:1\r\n+id\r\n"
						case !again && strings.HasSuffix(command, "!"):
							return "-CLUSTERDOWN no quorum\r\n"
						case strings.HasSuffix(command, "?"):
							return "-UNKNOWNOUTCOME no reply\r\n"
						}
						return ""
					}}
					p := s.dial(t).Pipeline()
					for command := range strings.SplitSeq(tc.pipeline, ",") {
						p.Do(strings.Fields(command))
					}
					sent, want := p.Len(), tc.resent
					if layout == "Redis Cluster" {
						want = tc.resentBySlot
					}
					_, err := p.Exec(t.Context())
					commands, _ := s.take()
					if got := strings.Join(commands[sent:], ","); got != want || (err == nil) != (want != "") || err != nil && !IsDown(err) {
						t.Errorf("resent %q and returned %v; want %q", got, err, want)
					}
				})
			})
		}
	}
}
