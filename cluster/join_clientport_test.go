package cluster

import (
	"strings"
	"testing"
)

func TestClientPortFixNamesTheBusPort(t *testing.T) {
	for reply, want := range map[string]string{
		"$60\r\na h:1@2 master - 0\nb h:3@4,name myself,master - 0\n": "--join h:4",
		"-NOAUTH Authentication required.\r\n":                        "--join h:17000 (the default",
		"-ERR This instance has cluster support disabled\r\n":         "--cluster-enabled yes",
		"+OK\r\n$30\r\nb h:3@4 myself,master - 0\n":                   "--join h:4",
		"HTTP/1.1 400 Bad Request\r\n":                                "",
		"":                                                            "",
	} {
		got := clientPortFix("h:7000", strings.NewReader(reply))
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("reply %q: got %q, want %q", reply, got, want)
		}
	}
}
