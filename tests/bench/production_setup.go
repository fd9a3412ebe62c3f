package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
)

var productionHosts = []string{"127.0.0.1", "127.0.0.2", "127.0.0.3"}

// site is the output of `cached init`. The baselines use its certificate and its application password too.
type site struct {
	*scratch
	root             string
	port, sentinel   string
	password, memory string
	tls              *tls.Config
}

// initSite runs `cached init --evict-db 1`.
func initSite(s *scratch, binary string, memoryMiB int) (*site, error) {
	client, err := port.Free()
	if err != nil {
		return nil, err
	}
	sentinel, err := port.Free()
	if err != nil {
		return nil, err
	}
	at := &site{scratch: s, root: filepath.Join(s.dir, fmt.Sprint("prod", client)), port: strconv.Itoa(client), sentinel: strconv.Itoa(sentinel), memory: fmt.Sprint(memoryMiB, "mb")}
	err = shell(`"$@"`, binary, "init", at.root, "--hosts", strings.Join(productionHosts, ","), "--evict-db", pagesDB,
		"--maxmemory", at.memory, "--port", at.port, "--sentinel-port", at.sentinel)
	if err != nil {
		return nil, err
	}

	password, err := os.ReadFile(filepath.Join(at.root, "passwords", "app"))
	if err != nil {
		return nil, err
	}
	ca, err := os.ReadFile(filepath.Join(at.root, "ca.crt"))
	if err != nil {
		return nil, err
	}
	at.password = strings.TrimSpace(string(password))
	at.tls = &tls.Config{RootCAs: x509.NewCertPool(), DynamicRecordSizingDisabled: true}
	at.tls.RootCAs.AppendCertsFromPEM(ca)
	return at, nil
}

// dial connects as the application, and selects a database unless db is empty. It retries once, for
// the reason given at tlsServer.dial.
func (s *site) dial(addr, db string) (c *peer.Client, err error) {
	for range 2 {
		var conn net.Conn
		conn, err = tls.DialWithDialer(&net.Dialer{Timeout: 5 * time.Second}, "tcp", addr, s.tls)
		if err != nil {
			continue
		}

		c = peer.NewClient(conn)
		silent := time.AfterFunc(5*time.Second, func() { conn.Close() })
		_, err = c.Do("AUTH", "app", s.password)
		if err == nil && db != "" {
			_, err = c.Do("SELECT", db)
		}
		if silent.Stop() && err == nil {
			return c, nil
		}
		conn.Close()
	}
	return nil, errors.Join(fmt.Errorf("cannot log in to %s", addr), err)
}

// ask runs one command on a connection of its own.
func (s *site) ask(addr, db string, args ...string) (any, error) {
	c, err := s.dial(addr, db)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Do(args...)
}

// setup is all the servers that the application needs.
type setup struct {
	*site
	name         string
	nodes        []*peer.Process
	disks        []*disk
	store, cache string // the addresses for sessions and jobs, and for pages
	sentinelAddr string // if set, it is asked for both addresses before each turn

	newPages int        // the number of pages so far that no request has asked for twice
	counted  diskWrites // the writes that earlier turns have accounted for
}

func (s *setup) launch(spec peer.Spec, addr string) error {
	var p *peer.Process
	start := func() (err error) {
		p, err = peer.Launch(spec, addr)
		return err
	}
	if err := s.acquire(start, func() error { p.Kill(); return nil }); err != nil {
		return err
	}
	s.nodes = append(s.nodes, p)
	return nil
}

// await retries a check for up to 30 seconds while the servers start.
func (s *setup) await(check func() error) error {
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(200 * time.Millisecond) {
		err := check()
		if err == nil {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("%s did not start: %w\n%s", s.name, err, strings.Join(each(s.nodes, (*peer.Process).Log), "\n"))
		}
	}
}

// startCached copies each host's directory to a disk, and starts the node there without any flags.
func (s *site) startCached(binary string, disks []*disk) (*setup, error) {
	p := &setup{site: s, name: ourSetup, disks: disks, sentinelAddr: net.JoinHostPort(productionHosts[0], s.sentinel)}
	for i, host := range productionHosts {
		if err := shell(`cp -a "$1/." "$2"`, filepath.Join(s.root, "nodes", host), disks[i].dir); err != nil {
			return nil, err
		}
		spec := peer.Spec{Name: "cached", Bin: binary, Args: []string{"cached.conf"}}
		if err := p.launch(disks[i].host(spec), net.JoinHostPort(host, s.port)); err != nil {
			return nil, err
		}
	}

	return p, p.await(func() error {
		err := shell(`status=$("$1" status --profile "$2"); echo "$status"; echo "$status" | grep -q 'tolerates 1 node'`, binary, s.root)
		if err != nil {
			return err
		}
		return p.findMaster() // the nodes choose a master for Sentinel clients only after they are ready
	})
}

// startSplit is startCached followed by `cached split`. It waits until the replicas have moved.
func (s *site) startSplit(binary string, disks []*disk) (*setup, error) {
	p, err := s.startCached(binary, disks)
	if err != nil {
		return nil, err
	}
	p.name = splitSetup
	if err := shell(`"$1" split --yes --profile "$2"`, binary, s.root); err != nil {
		return nil, err
	}

	return p, p.await(func() error {
		// The exit status is not 0 while the cluster is degraded, so only the output counts.
		out, _ := exec.Command(binary, "status", "--output", "json", "--profile", s.root).Output()
		var status cluster.Status
		if err := json.Unmarshal(out, &status); err != nil {
			return fmt.Errorf("cached status: %w", err)
		}
		moving := len(status.Moves) > 0 || slices.ContainsFunc(status.Nodes, func(n cluster.NodeStatus) bool { return n.Replicas != n.Wanted })
		if c := status.Cache; c == nil || c.Count == 1 || c.Healthy < c.Count || moving {
			return fmt.Errorf("the split cache has not settled: %s", out)
		}
		return nil
	})
}

// findMaster follows Sentinel, as the application's client library would.
func (s *setup) findMaster() error {
	if s.sentinelAddr == "" {
		return nil
	}

	reply, err := s.ask(s.sentinelAddr, "", "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
	words, _ := reply.([]any)
	if len(words) != 2 {
		return errors.Join(fmt.Errorf("no master in Sentinel's reply %v", reply), err)
	}
	s.store = fmt.Sprintf("%s:%s", words[0], words[1])
	s.cache = s.store
	return nil
}

// startShared starts one deployment for all keys. The policy protects the jobs, but cannot protect the sessions.
func (s *site) startShared(r rival, disks []*disk) (p *setup, err error) {
	p = &setup{site: s, name: r.label, disks: disks}
	p.store, err = p.addDeployment(r, "volatile-lru", len(disks), disks)
	p.cache = p.store
	return p, err
}

// startSeparate starts one deployment for sessions and jobs, and a pair without disks for the pages.
func (s *site) startSeparate(r rival, disks []*disk) (p *setup, err error) {
	p = &setup{site: s, name: r.label + separateSuffix, disks: disks}
	p.store, err = p.addDeployment(r, "noeviction", len(disks), disks)
	if err != nil {
		return nil, err
	}
	p.cache, err = p.addDeployment(r, "allkeys-lru", 2, nil)
	return p, err
}

// addDeployment starts a primary and its replicas, and returns the primary's address. Servers with a disk keep an AOF.
func (s *setup) addDeployment(r rival, policy string, servers int, disks []*disk) (primary string, err error) {
	host := productionHosts[0]
	file := func(name string) string { return filepath.Join(s.root, "nodes", host, name) }
	var replicaOf []string
	for i := range servers {
		free, err := port.Free()
		if err != nil {
			return "", err
		}
		at := strconv.Itoa(free)
		spec := r.spec("--port", "0", "--tls-port", at, "--tls-auth-clients", "no", "--tls-replication", "yes",
			"--tls-cert-file", file("node.crt"), "--tls-key-file", file("node.key"), "--tls-ca-cert-file", file("ca.crt"),
			"--user", "app", "on", ">"+s.password, "~*", "&*", "+@all",
			"--maxmemory", s.memory, "--maxmemory-policy", policy, "--repl-diskless-sync-delay", "0")
		spec.Args = append(spec.Args, replicaOf...)
		if disks != nil {
			spec.Args = append(spec.Args, "--appendonly", "yes", "--appendfsync", "everysec")
			spec = disks[i].host(spec)
		}
		if err := s.launch(spec, net.JoinHostPort(host, at)); err != nil {
			return "", err
		}
		if i == 0 {
			primary, replicaOf = net.JoinHostPort(host, at), []string{"--replicaof", host, at}
		}
	}

	return primary, s.await(func() error {
		info, err := s.ask(primary, "", "INFO", "replication")
		if online := strings.Count(fmt.Sprint(info), "state=online"); err == nil && online < servers-1 {
			return fmt.Errorf("%d replicas are online", online)
		}
		return err
	})
}
