package cli

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// lifeCycle is a cluster from cached init with an application that keeps writing new keys.
type lifeCycle struct {
	*initCluster
	login       sync.Mutex // held while the application logs in
	appPassword string
	written     atomic.Int64 // keys 0 to written-1 were acknowledged
}

// TestInitClusterKeepsKeysThroughItsLifeCycle follows deployment.md, settings.md and security.md.
func TestInitClusterKeepsKeysThroughItsLifeCycle(t *testing.T) {
	suite.Long(t)
	c := &lifeCycle{initCluster: newInitCluster(t, 6)}
	t.Setenv("CACHED_PROFILE", "prod")
	c.create()
	old := c.password("app")
	c.appPassword = old
	var app sync.WaitGroup
	t.Cleanup(app.Wait)
	app.Go(c.writeKeys)

	c.awaitWrites()
	for _, step := range []func(){c.enablePersistence, c.addHosts, c.rotatePassword, c.renewCertificates, c.replaceDisk, c.restartAll} {
		if step(); t.Failed() {
			return
		}
		c.awaitWrites()
	}

	c.checkKeys()
	c.run("config diff")
	for _, host := range c.hosts {
		c.contains(c.exchange(c.addr(host, 0), c.tls, "AUTH app "+old+"\r\nQUIT\r\n"), "-WRONGPASS")
	}
}

// writeKeys writes through each node in turn, and retries a key until it is acknowledged.
func (c *lifeCycle) writeKeys() {
	for i := 0; c.Context().Err() == nil; i++ {
		time.Sleep(20 * time.Millisecond)
		c.login.Lock()
		a, err := (&target{addr: c.addr(c.hosts[i%len(c.hosts)], 0), tls: true, authority: "prod/ca.crt", user: "app", pass: c.appPassword}).dial()
		c.login.Unlock()
		if err != nil {
			continue
		}
		for range 10 {
			n := strconv.FormatInt(c.written.Load(), 10)
			if _, err := a.ask("SET", "key:"+n, n); err != nil {
				break
			}
			c.written.Add(1)
		}
		a.close()
	}
}

func (c *lifeCycle) awaitWrites() {
	want := c.written.Load() + 60
	eventually(c.T, "the application writes", func() bool { return c.written.Load() >= want })
}

func (c *lifeCycle) checkKeys() {
	a, command := c.dial("app"), []string{"MGET"}
	for i := range c.written.Load() {
		command = append(command, fmt.Sprint("key:", i))
	}
	eventually(c.T, "all partitions serve reads", func() bool {
		r, err := a.ask(command...)
		for i, value := range r.Elems {
			if string(value.Str) != strconv.Itoa(i) {
				c.Fatalf("key %d of %d is %q", i, len(r.Elems), value.Str)
			}
		}
		return err == nil && len(r.Elems) == len(command)-1
	})
	c.Logf("all %d keys survived", len(command)-1)
}

func (c *lifeCycle) startAgain(i int) {
	c.nodes[i] = c.launch(c.hosts[i], c.addr(c.hosts[i], 0), "cached.conf")
}

func (c *lifeCycle) enablePersistence() {
	c.run("config set auto-split no") // addHosts splits on request
	c.run("config set maxmemory 10% --yes")
	c.run("config set appendonly yes")
	for i, node := range c.nodes {
		c.check(node.Stop(time.Minute))
		c.startAgain(i)
		c.awaitHealthy(3)
	}
}

func (c *lifeCycle) addHosts() {
	c.run("init prod --hosts " + strings.Join(c.hosts[3:], ","))
	for _, host := range c.hosts[3:] {
		c.start(host)
		c.contains(c.read(host+"/cached.conf"), "\nmaxmemory 10%\nevict all\nappendonly yes\n")
	}
	c.awaitHealthy(6)
	c.run("split --yes")
	c.awaitHealthy(6)
}

func (c *lifeCycle) rotatePassword() {
	operator := c.dial("operator")
	_, err := operator.ask("ACL", "SETUSER", "app", ">rotated")
	c.check(err)
	c.check(os.WriteFile("prod/passwords/app", []byte("rotated\n"), 0o600))
	c.login.Lock()
	c.appPassword = "rotated"
	c.login.Unlock()
	c.awaitWrites()
	_, err = operator.ask("ACL", "SETUSER", "app", "resetpass", ">rotated")
	c.check(err)
	c.awaitWrites()
	c.run("config save-users")
}

func (c *lifeCycle) renewCertificates() {
	c.run("init prod --renew --new-keys")
	for _, host := range c.hosts {
		for _, file := range []string{host + "/node.crt", host + "/node.key"} {
			c.check(os.WriteFile(file, []byte(c.read("prod/nodes/"+file)), 0o600))
		}
	}
	for _, host := range c.hosts {
		c.awaitCertificate(host)
	}
}

// replaceDisk uses the first host, so that the profile must fall back to another node.
func (c *lifeCycle) replaceDisk() {
	host := c.hosts[0]
	c.nodes[0].Kill()
	c.check(os.RemoveAll(host))
	c.run("init prod --update --hosts " + host)
	c.check(os.CopyFS(host, os.DirFS("prod/nodes/"+host)))
	c.startAgain(0)
	c.awaitHealthy(6)
}

func (c *lifeCycle) restartAll() {
	c.run("prepare-stop")
	for _, node := range c.nodes {
		c.check(node.Signal(syscall.SIGTERM))
	}
	for _, node := range c.nodes {
		c.check(node.Wait(time.Minute))
	}
	for i := range c.nodes {
		c.startAgain(i)
	}
	c.awaitHealthy(6)
}
