package main

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	slots "github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
)

// redisCopies is the number of processes on each host of a Redis Cluster, and of the copies of each key.
const redisCopies = 3

// firstSlot returns the first slot of a host's primary in a Redis Cluster.
func firstSlot(host, hosts int) int {
	const ranges = 4096 // a Layout needs a power of two
	return slots.New(ranges).FirstSlot(ranges * host / hosts)
}

// startCluster starts a Redis Cluster. Each host has redisCopies consecutive nodes: a primary, followed by replicas
// of the primaries of the next hosts.
func (r rival) startCluster(hosts int) (t target, err error) {
	if _, err := t.openNetwork(0, 0); err != nil {
		return t, err
	}
	var buses []string
	for range hosts * redisCopies {
		bus, err := port.Free()
		if err != nil {
			t.close()
			return t, err
		}
		buses = append(buses, strconv.Itoa(bus))
		p, err := peer.Start(r.spec("--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(bus), "--repl-diskless-sync-delay", "0"))
		if err != nil {
			t.close()
			return t, err
		}
		t.nodes = append(t.nodes, p)
	}
	if err = formRedisCluster(t.nodes, buses); err != nil {
		t.close()
	}
	return t, err
}

func formRedisCluster(nodes []*peer.Process, buses []string) error {
	hosts, ids := len(nodes)/redisCopies, make([]string, len(nodes))
	for i, node := range nodes {
		id, err := awaitReply(node, "", "CLUSTER", "MYID")
		if ids[i] = id; err == nil && i%redisCopies == 0 {
			host := i / redisCopies
			_, err = awaitReply(node, "OK", "CLUSTER", "ADDSLOTSRANGE", strconv.Itoa(firstSlot(host, hosts)), strconv.Itoa(firstSlot(host+1, hosts)-1))
		}
		for j := 0; j < i && err == nil; j++ { // faster than gossip
			ip, clientPort, _ := net.SplitHostPort(nodes[j].Addr)
			_, err = awaitReply(node, "OK", "CLUSTER", "MEET", ip, clientPort, buses[j])
		}
		if err != nil {
			return err
		}
	}
	for i, node := range nodes {
		if ahead := i % redisCopies; ahead > 0 {
			if _, err := awaitReply(node, "OK", "CLUSTER", "REPLICATE", ids[(i/redisCopies+ahead)%hosts*redisCopies]); err != nil {
				return err
			}
		}
	}
	for i, node := range nodes {
		_, err := awaitReply(node, "cluster_state:ok", "CLUSTER", "INFO")
		if err == nil && i%redisCopies > 0 {
			_, err = awaitReply(node, "master_link_status:up", "INFO", "replication")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitReply repeats a command for up to a minute, until its reply contains want.
func awaitReply(node *peer.Process, want string, args ...string) (string, error) {
	c, err := peer.Dial(node.Addr)
	if err != nil {
		return "", err
	}
	defer c.Close()
	for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		reply, err := c.Do(args...)
		if text := fmt.Sprint(reply); err == nil && strings.Contains(text, want) {
			return text, nil
		}
		if time.Now().After(end) {
			return "", fmt.Errorf("%s: %q returns %v, error %v", node.Addr, args, reply, err)
		}
	}
}
