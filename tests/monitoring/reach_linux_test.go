package monitoring

import (
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
)

// far is an address beyond loopback on a network of the test's own.
const far = "192.0.2.1"

func TestTheHTTPPortHasAnAddressOfItsOwn(t *testing.T) {
	suite.Root(t)
	if suite.RunsOnNetwork(t, far) {
		return
	}
	_, addr := startWithHTTP(t, "--bind", "127.0.0.1", far, "--protected-mode", "no", "--http-bind", "127.0.0.1")
	_, port, _ := strings.Cut(addr, ":")
	if c, err := net.Dial("tcp", net.JoinHostPort(far, port)); err == nil {
		c.Close()
		t.Error("it is reached from beyond loopback")
	}
	if code, body := harness.HTTPGet(t, "http://"+addr+"/metrics"); code != 200 || !strings.Contains(body, "redis_up 1") {
		t.Errorf("%d %s", code, body)
	}
}

func TestTheHTTPPortsListKeepsOthersOut(t *testing.T) {
	suite.Root(t)
	if suite.RunsOnNetwork(t, far) {
		return
	}
	c, addr := startWithHTTP(t, "--bind", "127.0.0.1", far, "--protected-mode", "no", "--http-bind", "0.0.0.0", "--http-port-allow", "192.0.2.128/25")
	_, port, _ := strings.Cut(addr, ":")
	url := "http://" + net.JoinHostPort(far, port) + "/livez"
	if r, err := http.Get(url); err == nil {
		r.Body.Close()
		t.Errorf("a stranger gets %s", r.Status)
	}
	harness.Must(t, c, "CONFIG", "SET", "http-port-allow", far)
	if code, _ := harness.HTTPGet(t, url); code != 200 {
		t.Errorf("%d", code)
	}
}
