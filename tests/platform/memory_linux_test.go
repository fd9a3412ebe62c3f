package platform

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

// testMemory runs a full node with the sizes of compose.yaml. The kernel charges socket buffers to its cgroup.
func testMemory(t *testing.T) {
	// Use the packet size of Ethernet and the TCP limits of a large host, so that only the cgroup limits the buffers.
	sh(t, `ip link set lo mtu 1500; sysctl net.ipv4.tcp_mem='750000 1000000 1500000'
		systemd-run -u limited -p Type=notify -p MemoryMax=512M /payload/cached --port 7400 --maxmemory 75% --supervised systemd`)
	defer func() {
		if t.Failed() {
			t.Log(sh(t, "journalctl -u limited -n 20"))
		}
		sh(t, "systemctl stop limited")
	}()
	c := dial(t, 7400)
	c.awaitMaxmemory(384 << 20)
	value := strings.Repeat("v", 100_000)
	c.do("SET", "0", value)
	for i := range 4200 { // COPY is much faster than a socket under emulation
		c.do("COPY", "0", strconv.Itoa(i+1))
	}
	full := c.do("DBSIZE").Int
	if full < 3000 || full > 4200 {
		t.Fatalf("the node holds %d keys, so it is not full", full)
	}

	t.Log("stall 500 subscribers")
	var subscribers []client
	for range 500 {
		s := dial(t, 7400)
		s.do("SUBSCRIBE", "channel")
		subscribers = append(subscribers, s)
	}
	c.do("PUBLISH", "channel", value)
	for _, s := range subscribers { // reading one message makes the kernel enlarge the send buffers
		_, err := s.conn.Receive()
		check(t, err)
	}
	for range 10 {
		c.do("PUBLISH", "channel", value)
	}
	time.Sleep(8 * time.Second)
	const cgroup = "cd /sys/fs/cgroup/system.slice/limited.service; "
	t.Log(sh(t, cgroup+"grep -E '^(anon|sock) ' memory.stat; grep -H . memory.peak"))
	contains(t, sh(t, cgroup+"cat memory.events"), "\nmax 0\n") // the limit was never reached
	if kept := c.do("DBSIZE").Int; kept < full*7/8 {
		t.Errorf("%d of %d keys remain", kept, full)
	}
	for _, s := range subscribers {
		check(t, s.conn.Close())
	}

	t.Log("change the limit")
	for _, limit := range []int{1024 << 20, 480 << 20} {
		sh(t, "systemctl set-property --runtime limited MemoryMax=$1", strconv.Itoa(limit))
		c.awaitMaxmemory(limit / 4 * 3)
	}
}
