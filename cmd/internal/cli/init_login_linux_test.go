package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestOnePasswordWorksEverywhere checks a new cluster, and one that gets its port without TLS later.
func TestOnePasswordWorksEverywhere(t *testing.T) {
	suite.Long(t)
	const plain, sentinel = 3000, 20000 // offsets from the client port

	create := func(c *initCluster, flags string) {
		c.run(fmt.Sprintf("init prod --hosts %s --port %d --evict none --sentinel-port %d %s", strings.Join(c.hosts, ","), c.port, c.port+sentinel, flags))
		var err error
		c.tls, err = (&target{authority: "prod/ca.crt"}).tlsConfig("")
		c.check(err)
	}
	start := func(c *initCluster) {
		for _, host := range c.hosts {
			c.start(host)
		}
		c.awaitHealthy(3)
	}

	t.Run("new", func(t *testing.T) {
		c := newInitCluster(t, 3)
		create(c, fmt.Sprint("--plain-port ", c.port+plain))
		start(c)
		c.checkApplicationAccess(plain, sentinel)
	})

	t.Run("plain port added", func(t *testing.T) {
		c := newInitCluster(t, 3)
		create(c, "")
		start(c)
		c.contains(c.exchange(c.addr(c.hosts[2], 0), c.tls, "AUTH "+c.password("app")+"\r\nSET job x\r\nKEYS *\r\nQUIT\r\n"), "job")

		// The port without TLS needs a rolling restart, which must keep the data.
		for i, host := range c.hosts {
			c.check(c.nodes[i].Stop(time.Minute))
			text := strings.Replace(c.read(host+"/cached.conf"), "\nport 0\n", fmt.Sprintf("\nport %d\n", c.port+plain), 1)
			c.check(os.WriteFile(host+"/cached.conf", []byte(text), 0o600))
			node := c.launch(host, c.addr(host, 0), "cached.conf")
			c.awaitHealthy(3)
			c.contains(node.Log(), "renamed the data directory")
		}
		c.checkApplicationAccess(plain, sentinel)
	})
}

// checkApplicationAccess checks the logins and permissions of app on every port, and then revokes its password.
func (c *initCluster) checkApplicationAccess(plain, sentinel int) {
	password := c.password("app")
	onEveryPort := func(login, want string) {
		for _, host := range c.hosts {
			for _, offset := range []int{0, plain, 1000, 2000, sentinel} {
				request := login + "\r\nPING\r\nQUIT\r\n"
				if offset != plain {
					c.contains(c.exchange(c.addr(host, offset), c.tls, request), want)
				}
				if offset != 0 {
					c.contains(c.exchange(c.addr(host, offset), nil, request), want)
				}
			}
		}
	}
	for _, host := range c.hosts {
		eventually(c.T, host+" answers Sentinel clients", func() bool { return c.exchange(c.addr(host, sentinel), nil, "QUIT\r\n") != "" })
	}
	logins := []string{"AUTH " + password, "AUTH app " + password, "HELLO 3 AUTH default " + password}
	onEveryPort("", "-NOAUTH")
	for _, login := range logins {
		onEveryPort(login, "+PONG")
	}
	c.contains(c.exchange(c.addr(c.hosts[0], sentinel), c.tls, "AUTH "+c.password("sentinel")+"\r\nPING\r\nQUIT\r\n"), "+PONG")

	operator := c.dial("operator")
	_, err := operator.ask("PREFIX", "SETDB", "1", "POLICY", "allkeys-adaptive")
	c.check(err)
	send := func(commands ...string) string {
		return c.exchange(c.addr(c.hosts[1], plain), nil, logins[0]+"\r\n"+strings.Join(commands, "\r\n")+"\r\nQUIT\r\n")
	}
	c.contains(send("FLUSHDB"), "database 0 is protected")
	replies := send("SELECT 1", "KEYS *", "SORT k", "SORT_RO k", "CLIENT LIST", "CONFIG GET *", "FLUSHDB")
	if strings.Contains(replies, "NOPERM") || strings.Contains(replies, c.password("sentinel")) || !strings.Contains(replies, "maxmemory") {
		c.Errorf("app was denied a command, or saw a secret: %q", replies)
	}

	_, err = operator.ask("ACL", "SETUSER", "app", "resetpass", ">new")
	c.check(err)
	for _, login := range logins[:2] {
		onEveryPort(login, "-WRONGPASS")
	}
}
