package release

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

var password = []string{"CACHED_REQUIREPASS=secret", "CACHED_PASSWORD=secret"}

func TestImageAnnouncesNewAddressesAfterARestart(t *testing.T) {
	suite.Root(t)
	if suite.RunsOnNetwork(t) {
		return
	}
	h := newHost(t)
	for name, boots := range map[string][][]string{
		"single": {{"192.0.2.1"}, {"2001:db8::1"}},
		"trio":   {{"192.0.2.11", "192.0.2.12", "192.0.2.13"}, {"192.0.2.12", "192.0.2.11", "192.0.2.23"}}, // two nodes swap
	} {
		var nodes []*container
		for i := range boots[0] {
			nodes = append(nodes, h.create(fmt.Sprint(name, i), password...))
		}
		for _, ips := range boots {
			for i, c := range nodes {
				c.start(ips[i:i+1], "--node-id", fmt.Sprint("n", i), "--join", strings.Join(ips, ","),
					"--bootstrap-expect", fmt.Sprint(len(ips)), "--replicas", fmt.Sprint(len(ips)), "--sentinel-port", "26379")
			}
			for _, c := range nodes {
				await(t, func() error { return announces(c, ips) })
			}
			for _, c := range nodes {
				c.kill()
			}
		}
	}
}

// announces checks that a healthy node gives out the ith address for node i.
func announces(c *container, ips []string) error {
	out, err := c.command("status", "--strict", "--output", "json").Output()
	if err != nil {
		return fmt.Errorf("status: %w: %s", err, out)
	}
	var status struct{ Nodes []struct{ ID, Host string } }
	if err := json.Unmarshal(out, &status); err != nil || len(status.Nodes) != len(ips) {
		return fmt.Errorf("status lists the nodes %v: %v", status.Nodes, err)
	}
	for i, n := range status.Nodes {
		if n.Host != ips[i] {
			return fmt.Errorf("node %s is at %s, but is announced at %s", n.ID, ips[i], n.Host)
		}
	}
	for port, command := range map[string][]string{"7379": {"CLUSTER", "SLOTS"}, "26379": {"SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"}} {
		reply, err := ask(net.JoinHostPort(c.ips[0], port), command...)
		hosts := regexp.MustCompile(`(192\.0\.2\.|2001:db8::)\d+`).FindAllString(fmt.Sprint(reply), -1)
		if len(hosts) == 0 || slices.ContainsFunc(hosts, func(host string) bool { return !slices.Contains(ips, host) }) {
			return fmt.Errorf("%s = %v, %v; the nodes are at %s", command, reply, err, ips)
		}
	}
	return nil
}

func TestImageHealthCheckFindsTheNodesSettings(t *testing.T) {
	suite.Root(t)
	if suite.RunsOnNetwork(t) {
		return
	}
	var check []string
	if err := json.Unmarshal([]byte(dockerfile(t, `HEALTHCHECK .* CMD (.*)`)), &check); err != nil {
		t.Fatal(err)
	}
	check = check[1:]
	h := newHost(t)
	peer.Authority(t, h.dir)
	h.sh("mkdir other")
	peer.Authority(t, filepath.Join(h.dir, "other"))
	h.sh(`printf 'requirepass secret\nport 7000\n' >cached.conf; chmod -R a+rX .`)
	const tlsOnly = "--port 0 --tls-port 7000 --tls-cert-file ../../cert.pem --tls-key-file ../../key.pem --tls-ca-cert-file ../../"
	var hung []*exec.Cmd
	for i, tc := range []struct{ env, args string }{
		{"CACHED_REQUIREPASS=secret CACHED_PORT=7000", ""},
		{"", "--requirepass secret --http-port 7001"},
		{"", "serve ../../cached.conf"},
		{"", "../../cached.conf --http-port 0"},
		{"", "--port 0 --unixsocket cached.sock"},
		{"", tlsOnly + "cert.pem --http-tls yes"},
		{"", tlsOnly + "cert.pem --http-port 0"},
		{"", tlsOnly + "other/cert.pem --http-port 0"},
	} {
		c := h.create(fmt.Sprint("node", i), strings.Fields(tc.env)...)
		c.start([]string{fmt.Sprint("192.0.2.", i+1)}, strings.Fields(tc.args)...)
		await(t, func() error { return c.run(check...) })
		h.sh(`kill -STOP $1; until grep -q stopped /proc/$1/status; do sleep 0.01; done`, fmt.Sprint(c.node.Process.Pid))
		cmd := c.command(check...)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		hung = append(hung, cmd)
	}
	for i, cmd := range hung {
		if cmd.Wait() == nil {
			t.Errorf("the check passes for node %d although it hangs", i)
		}
	}
}

func TestImageHasRoomForTemporaryFiles(t *testing.T) {
	suite.Root(t)
	if suite.RunsOnNetwork(t) {
		return
	}
	dockerfile(t, `VOLUME .*("/tmp")`)
	c := newHost(t).create("node", password...)
	c.start([]string{"192.0.2.1", "2001:db8::1"})
	await(t, func() error { _, err := ask("[2001:db8::1]:6379", "SET", "k", "v"); return err })
	if err := c.run("backup", "-"); err != nil {
		t.Error(err)
	}
	// The server needs only one of its two directories.
	for _, modes := range []string{"chmod 555 tmp", "chmod 1777 tmp; chmod 550 data"} {
		c.sh("cd node; " + modes)
		client, err := peer.Dial("192.0.2.1:6379")
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		client.Raw([]byte("AUTH secret\r\nSYNC\r\n"))
		if err := client.Flush(); err != nil {
			t.Fatal(err)
		}
		if text, err := bufio.NewReader(client.Conn()).ReadString('$'); err != nil {
			t.Errorf("after %s, SYNC replies %q: %v", modes, text, err)
		}
	}
}

// startPods runs the chart's command line and variables in one container per list of addresses.
func startPods(h *host, rendered chart, addresses ...[]string) (pods []*container) {
	var primary []string
	for _, ips := range addresses {
		primary = append(primary, ips[0])
	}
	for i, ips := range addresses {
		name := fmt.Sprint("cached-", i)
		c := h.create(name, "CACHED_BIND=127.0.0.1")
		for _, m := range regexp.MustCompile(`name: (CACHED_\w+).*\n(?: +value: "(.*)")?`).FindAllStringSubmatch(rendered.podTemplate, -1) {
			c.env = append(c.env, m[1]+"="+cmp.Or(m[2], rendered.password))
		}
		local := strings.NewReplacer("=/data", "="+c.root+"/data", "=/etc/cached", "="+h.dir, "=cached-nodes", "="+strings.Join(primary, ","),
			"$(POD_NAME)", name, "$(POD_IP)", ips[0], "$(ZONE)", "")
		var args []string
		for _, arg := range rendered.args {
			args = append(args, local.Replace(arg))
		}
		c.start(ips, args...)
		pods = append(pods, c)
	}
	return pods
}

func TestPodsServeAllPortsOverIPv6(t *testing.T) {
	suite.Root(t)
	if suite.RunsOnNetwork(t) {
		return
	}
	rendered := renderChart(t, "{auth: {password: secret}, settings: {sentinel-port: 26379}}")
	for _, c := range startPods(newHost(t), rendered, []string{"2001:db8::1"}, []string{"2001:db8::2"}, []string{"2001:db8::3", "192.0.2.3"}) {
		await(t, func() error { return c.run("status", "--strict") })
		for _, ip := range c.ips {
			await(t, func() error { return probe(ip) })
			// Only a ready node can become the master, so the Sentinel port starts to answer after the probe passes.
			await(t, func() error {
				_, err := ask(net.JoinHostPort(ip, "26379"), "PING")
				return err
			})
			for _, port := range []string{"6379", "7379", "8379", "26379"} {
				if reply, err := ask(net.JoinHostPort(ip, port), "PING"); reply != "PONG" {
					t.Errorf("PING to %s port %s = %v, %v", ip, port, reply, err)
				}
			}
		}
	}
}

// probe requests a pod's readiness as the kubelet does.
func probe(ip string) error {
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + net.JoinHostPort(ip, "9121") + "/readyz")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("/readyz at %s returned %s", ip, response.Status)
	}
	return nil
}

func TestPodsUseTLSAndACLFilesFromSecrets(t *testing.T) {
	suite.Root(t)
	if suite.RunsOnNetwork(t) {
		return
	}
	for name, tls := range map[string]struct{ values, flags string }{
		"clients": {"{existingSecret: clients}", "--tls --insecure"},
		"both":    {"{existingSecret: clients, authClients: true, cluster: {existingSecret: nodes}}", "--tls --insecure --cert ../../tls/tls.crt --key ../../tls/tls.key"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			h.sh(`mkdir tls cluster-tls acl; printf 'user default off\nuser admin on >secret ~* &* +@all\n' >acl/users.acl`)
			for _, dir := range []string{"tls", "cluster-tls"} {
				peer.Authority(t, filepath.Join(h.dir, dir))
				h.sh("cd $1; cp cert.pem ca.crt; mv cert.pem tls.crt; mv key.pem tls.key; chmod 644 *", dir)
			}
			rendered := renderChart(t, "{auth: {password: secret}, acl: {existingSecret: users, user: admin}, tls: "+tls.values+"}")
			for _, c := range startPods(h, rendered, []string{"192.0.2.1"}, []string{"192.0.2.2"}, []string{"192.0.2.3"}) {
				await(t, func() error { return c.run(strings.Fields("status --strict --user admin " + tls.flags)...) })
				await(t, func() error { return probe(c.ips[0]) })
				if reply, err := ask(c.ips[0]+":6379", "DBSIZE"); err == nil {
					t.Errorf("the disabled default user gets the reply %v", reply)
				}
				if log, err := os.ReadFile(c.root + ".log"); err != nil || strings.Contains(string(log), "anyone who can reach the bus port") {
					t.Errorf("the bus is open, or the log is missing: %v", err)
				}
			}
		})
	}
}
