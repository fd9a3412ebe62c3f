package load

import (
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/cachedserver/cached/protocol"
)

func TestWatchEvictionsCountsAllPartitions(t *testing.T) {
	status := func(leader string, first, second int) string {
		return fmt.Sprintf(`[{"leader": "a", "evicted_keys": %d}, {"leader": %q, "evicted_keys": %d}]`, first, leader, second)
	}
	for name, c := range map[string]struct {
		after string
		want  int64
	}{
		"same leaders": {status("b", 110, 230), 40},
		"new leader":   {status("c", 110, 9000), 20},
		"restart":      {status("b", 110, 5), 20},
		"no status":    {"", 10},
	} {
		near, far := net.Pipe()
		go func() {
			in := protocol.NewDecoder(far)
			for _, reply := range []string{status("b", 100, 200), "evicted_keys:100\r\n", c.after, "evicted_keys:110\r\n"} {
				if _, err := in.Read(); err != nil {
					return
				}
				if reply == "" {
					_, _ = io.WriteString(far, "-NOPERM\r\n")
				} else {
					fmt.Fprintf(far, "$%d\r\n%s\r\n", len(reply), reply)
				}
			}
		}()
		target := NewTarget(func(string) (net.Conn, error) { return near, nil }, "node")
		if got := target.WatchEvictions(Server{Cached: "1"})(); got != c.want {
			t.Errorf("%s: %d evictions, want %d", name, got, c.want)
		}
		target.Close()
	}
}
