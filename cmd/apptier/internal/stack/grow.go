package stack

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Distances of ports from the site's.
const (
	webPort    = 1
	opsPort    = 9
	nodePort   = 11
	workerPort = 21
	edgePort   = 31
	dnsPort    = 53
)

// portsPerRole is the distance between the ports of two roles.
const portsPerRole = 10

// open starts the front, which has the site's address from the first stage on.
func (s *Stack) open() error {
	at, err := s.port(0, 0)
	if err != nil {
		return err
	}
	ops, err := s.FreePort(opsPort)
	if err != nil {
		return err
	}
	s.Ops = local(ops)
	if err := s.route(); err != nil {
		return err
	}
	s.Front = &Process{Spec: Spec{Role: roleFront, Name: "front", Addr: local(at)}, dir: s.Dir,
		args: []string{"--listen", local(at), "--routes", s.routes(), "--ops", s.Ops}}
	return s.Front.Start()
}

func (s *Stack) routes() string { return filepath.Join(s.Dir, "routes.json") }

// startWebs adds web servers to a region until it has so many.
func (s *Stack) startWebs(region, count int) error {
	return s.fill(region, roleWeb, count, webPort, s.webArgs)
}

func (s *Stack) webArgs(region int, name, addr string) []string {
	workers := s.options.Workers
	return append(s.DataFlags(region), "--listen", addr, "--name", name, "--session-key", filepath.Join(s.Dir, sessionKey),
		"--purge-token", s.PurgeTokenFile(), "--session-ttl", s.options.SessionTTL.String(), "--faults="+strconv.FormatBool(s.options.Faults),
		"--min-workers", strconv.Itoa(workers.Min), "--max-workers", strconv.Itoa(workers.Max), "--scale-down-after", workers.DownAfter.String())
}

// fill adds processes of a role until a region has so many. Their names and ports go on from
// one region to the next.
func (s *Stack) fill(region int, role string, count, offset int, args func(region int, name, addr string) []string) error {
	for have := len(s.In(region, role)); have < count; have++ {
		if err := s.add(region, role, offset, args); err != nil {
			return err
		}
	}
	return nil
}

// add starts a process with the lowest free number of its role, so that workers reuse names, ports and log files.
func (s *Stack) add(region int, role string, offset int, args func(region int, name, addr string) []string) error {
	n, name := 0, role+"-1"
	for slices.ContainsFunc(s.By(role), func(p *Process) bool { return p.Name == name }) {
		n++
		name = fmt.Sprintf("%s-%d", role, n+1)
	}

	if n >= portsPerRole { // leave the next roles their ports
		offset += 10 * portsPerRole
	}
	at, err := s.FreePort(offset + n)
	if err != nil {
		return err
	}
	_, err = s.launch(Spec{Role: role, Name: name, Region: region, Addr: local(at), Args: args(region, name, local(at))})
	return err
}

// startNodes adds nodes to a region's cluster until it has so many. Each is started with
// the list of all, by which they find each other, also after a restart.
func (s *Stack) startNodes(region, count int) error {
	if s.options.Cache != "" {
		return nil
	}
	have, before := s.In(region, roleNode), len(s.Nodes())
	var addrs []string
	for _, p := range have {
		addrs = append(addrs, p.Addr)
	}
	for n := before; len(addrs) < count; n++ {
		at, err := s.port(nodePort+n, nodePorts...)
		if err != nil {
			return err
		}
		addrs = append(addrs, local(at))
	}
	for i, addr := range addrs {
		if i < len(have) {
			have[i].setArgs(s.nodeArgs(have[i].Name, addr, addrs))
			continue
		}
		name := fmt.Sprintf("cache-%d", before-len(have)+i+1)
		if _, err := s.launch(Spec{Role: roleNode, Name: name, Region: region, Addr: addr, Args: s.nodeArgs(name, addr, addrs)}); err != nil {
			return err
		}
	}
	return nil
}

func (s *Stack) nodeArgs(name, addr string, all []string) []string {
	var buses []string
	for _, a := range all {
		buses = append(buses, local(portOf(a)+10000))
	}
	return append(s.listenArgs(portOf(addr), name), "--bind", "127.0.0.1", "--node-id", name,
		"--join", strings.Join(buses, ","), "--bootstrap-expect", strconv.Itoa(len(all)),
		"--dead-after", "10s", "--maxmemory", s.options.MaxMemory, "--evict-db", strconv.Itoa(embeddedCacheDB))
}
