package cli

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestConfigurationOfAClusterStaysConsistent(t *testing.T) {
	suite.Long(t)
	c := &initCluster{T: t, hosts: []string{"127.0.11.1", "127.0.11.2", "127.0.11.3"}, ran: map[string]bool{}}
	t.Chdir(t.TempDir())
	t.Setenv("TEST_AS_MAIN", "1")
	var err error
	c.port, err = port.Free()
	c.check(err)
	c.run(fmt.Sprintf("init prod --hosts %s --port %d --evict all --sentinel-port 0", strings.Join(c.hosts, ","), c.port))
	c.tls, err = (&target{authority: "prod/ca.crt"}).tlsConfig("")
	c.check(err)
	for _, host := range c.hosts {
		c.start(host)
	}
	c.awaitHealthy(3)
	operator, a, last := c.as("operator"), c.dial("operator"), c.hosts[2]
	send := func(command string) {
		t.Helper()
		_, err := a.ask(strings.Fields(command)...)
		c.check(err)
	}
	logsIn := func(user, password string) bool {
		conn, err := (&target{addr: c.addr(last, 0), tls: true, authority: "prod/ca.crt", user: user, pass: password}).dial()
		if err == nil {
			conn.close()
		}
		return err == nil
	}
	doctor := func() string { return c.run("doctor"+operator, exitDegraded, exitDown) }

	// Each change locks the operator out, or fails on one node.
	for _, host := range c.hosts {
		c.check(os.WriteFile(host+"/new.crt", []byte(c.read(host+"/node.crt")), 0o600))
	}
	c.check(os.WriteFile(last+"/new.crt", []byte("damaged"), 0o600))
	for _, change := range []string{"tls-auth-clients yes", "maxclients 1", "tls-cert-file new.crt appendonly yes"} {
		c.contains(c.run("config set "+change+operator, exitFailed), "was rolled back")
		c.run("config diff" + operator)
	}

	c.contains(c.run("config set appendonly yes maxmemory 200mb --yes"+operator), "To finish the change, restart")
	send("ACL SETUSER app >rotated")
	send("ACL SETUSER unlisted")
	send("CONFIG SET port-mode auto")
	send("ACL SETUSER default on >first")
	send("CONFIG SET requirepass second")
	c.nodes[2].Kill()
	c.contains(doctor(), "was not examined")
	c.nodes[2] = c.launch(last, c.addr(last, 0), "cached.conf", "--maxmemory", "0")
	c.awaitHealthy(3)
	if !logsIn("default", "second") {
		t.Error("the restart undid CONFIG SET requirepass")
	}
	eventually(t, "the startup log names the user", func() bool { return strings.Contains(c.nodes[2].Log(), "user unlisted") })
	report := doctor()
	c.contains(report, "maxmemory is 0")
	for _, text := range []string{report, c.run("config diff"+operator, exitDegraded), c.nodes[2].Log()} {
		c.contains(text, "overridden by the cluster metadata, where it has different passwords")
		c.contains(text, "overridden by the cluster metadata, which sets auto")
		c.contains(text, "user unlisted is not in")
		c.contains(text, "overridden by --maxmemory")
	}

	if !logsIn("app", "rotated") || !logsIn("app", c.password("app")) {
		t.Error("both passwords must work during the rotation")
	}
	send("ACL SETUSER app resetpass >rotated")
	eventually(t, "the old password fails", func() bool { return !logsIn("app", c.password("app")) })
	c.run("config save-users" + operator)
	c.contains(c.read(last+"/cached.conf"), fmt.Sprintf("#%x", sha256.Sum256([]byte("rotated"))))
	if diff := c.run("config diff"+operator, exitDegraded); strings.Contains(diff, ": user ") {
		t.Errorf("the saved users still differ:\n%s", diff)
	}

	for _, text := range []string{report, c.run("status" + operator), c.run("prepare-stop" + operator)} {
		c.contains(text, "persistence differs between nodes")
	}
	c.contains(c.run("config set tls-auth-clients yes --allow-lockout"+operator), "and saved")
}
