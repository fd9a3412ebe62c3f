package release

import (
	"fmt"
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
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// arbitraryUser is a user ID such as OpenShift assigns. It runs in group 0.
const arbitraryUser = "1000650000"

// host runs containers on a bridge. It needs the private network of suite.RunsOnNetwork.
type host struct {
	t           *testing.T
	dir, binary string
	links       int
}

func newHost(t *testing.T) *host {
	h := &host{t: t, dir: t.TempDir()}
	h.binary = filepath.Join(h.dir, "cached")
	h.sh(`chmod 755 . .. && install "$1" cached`, absolute(t, peer.Binary(t)))
	h.sh("ip link add br0 up address 02:00:00:00:00:01 type bridge && ip addr add 192.0.2.254/24 dev br0 && ip addr add 2001:db8::fe/64 dev br0 nodad")
	t.Cleanup(func() { h.sh("ip link del br0") })
	return h
}

func absolute(t *testing.T, path string) string {
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func (h *host) sh(script string, args ...string) {
	h.t.Helper()
	cmd := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...)
	cmd.Dir = h.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		h.t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

// container imitates the image. It has its own network and mount namespaces, and the directories
// that the Dockerfile creates are in root.
type container struct {
	*host
	root, link string
	ips, env   []string
	init, node *exec.Cmd
}

func (h *host) create(name string, env ...string) *container {
	c := &container{host: h, root: filepath.Join(h.dir, name)}
	h.sh(strings.ReplaceAll(dockerfile(h.t, `&& (mkdir .*)`), "/out/root", c.root))
	c.env = append([]string{"CACHED_BIND=" + dockerfile(h.t, `CACHED_BIND="(.*?)"`), "CACHED_DIR=" + c.root + "/data",
		"TMPDIR=" + c.root + "/tmp", "CACHED_MAXMEMORY=64mb"}, env...)
	h.t.Cleanup(func() {
		c.kill()
		if log, _ := os.ReadFile(c.root + ".log"); h.t.Failed() {
			h.t.Logf("log of %s:\n%s", name, log)
		}
	})
	return c
}

// dockerfile returns the first group of a pattern in the Dockerfile.
func dockerfile(t *testing.T, pattern string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "deploy/docker/Dockerfile"))
	m := regexp.MustCompile(pattern).FindSubmatch(text)
	if m == nil {
		t.Fatalf("no match for %s in the Dockerfile: %v", pattern, err)
	}
	return string(m[1])
}

// start runs the node at the given addresses.
func (c *container) start(ips []string, args ...string) {
	c.t.Helper()
	c.init = suite.EndWithParent(exec.Command("sleep", "600"))
	c.init.SysProcAttr.Cloneflags |= syscall.CLONE_NEWNET | syscall.CLONE_NEWNS
	if err := c.init.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.links++
	c.ips, c.link = ips, fmt.Sprint("veth", c.links)
	inside := "ip link set lo up; ip link set eth0 up"
	for _, ip := range ips {
		if strings.Contains(ip, ":") {
			inside += "; ip addr add " + ip + "/64 dev eth0 nodad"
		} else {
			inside += "; ip addr add " + ip + "/24 dev eth0"
		}
	}
	c.sh(`ip link add $1 up master br0 type veth peer name eth0 netns $2; nsenter -t $2 -n sh -ec "$3"; ip neigh flush dev br0`,
		c.link, strconv.Itoa(c.init.Process.Pid), inside)
	log, err := os.OpenFile(c.root+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		c.t.Fatal(err)
	}
	defer log.Close()
	node := c.command(args...)
	node.Stdout, node.Stderr = log, log
	if err := node.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.node = node
}

// command is like docker exec of cached.
func (c *container) command(args ...string) *exec.Cmd {
	cmd := exec.Command("nsenter", slices.Concat([]string{"-t", strconv.Itoa(c.init.Process.Pid), "-n", "-m",
		"setpriv", "--reuid", arbitraryUser, "--regid", "0", "--clear-groups", "--pdeathsig", "KILL",
		"env", "-i", "-C", c.root + "/data"}, c.env, []string{c.binary}, args)...)
	return suite.EndWithParent(cmd)
}

func (c *container) run(args ...string) error {
	if out, err := c.command(args...).CombinedOutput(); err != nil {
		return fmt.Errorf("cached %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

// kill stops the container and releases its addresses.
func (c *container) kill() {
	if c.node == nil {
		return
	}
	c.sh("ip link del " + c.link)
	for _, cmd := range []*exec.Cmd{c.node, c.init} {
		cmd.Process.Kill()
		cmd.Wait()
	}
	c.node = nil
}

// await fails the test unless check succeeds in time.
func await(t *testing.T, check func() error) {
	t.Helper()
	deadline := time.Now().Add(testcluster.Timeout)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// ask sends one command with the password "secret". A port without a password ignores it.
func ask(addr string, command ...string) (any, error) {
	c, err := peer.Dial(addr)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	c.Do("AUTH", "secret")
	return c.Do(command...)
}
