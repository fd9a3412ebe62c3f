package join

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/internal/status"
	"github.com/cachedserver/cached/cluster/internal/wire"
)

const (
	busPortOffset   = 10000 // from the client port to the default bus port
	portProbeEvery  = 10 * time.Second
	portProbeMaxLen = 1 << 20 // bytes of a reply
)

// portProbes records which join addresses are client ports instead of bus ports.
type portProbes struct {
	mu     sync.Mutex
	byAddr map[string]portProbe
}

type portProbe struct {
	at  time.Time
	fix string // advice for the operator; empty unless the address is a client port
}

// checkClientPort logs a warning if a bus call to a join address failed with err because the
// address is a client port. Nodes that already belong to a cluster do not probe.
func (j *Joiner) checkClientPort(addr string, err error) {
	var op *net.OpError
	if j.proc.Bus().ClusterID() != "" || errors.Is(err, bus.ErrRefused) || errors.As(err, &op) && op.Op == "dial" {
		return
	}
	p := &j.discovery.ports
	p.mu.Lock()
	last := p.byAddr[addr]
	p.mu.Unlock()
	if time.Since(last.at) < portProbeEvery {
		return
	}
	fix := j.probeClientPort(addr)
	if fix != "" && fix != last.fix {
		j.log.Warn("--join lists a client port instead of a bus port", "addr", addr, "remedy", fix)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byAddr == nil {
		p.byAddr = map[string]portProbe{}
	}
	p.byAddr[addr] = portProbe{time.Now(), fix}
}

// probeClientPort asks addr for its bus port in the Redis protocol, and returns a portProbe's
// fix. It sends no password, because the peer is unauthenticated and the connection unencrypted.
func (j *Joiner) probeClientPort(addr string) string {
	ctx, cancel := context.WithTimeout(j.proc.Context(), wire.JoinTimeout)
	defer cancel()
	conn, err := j.proc.Bus().DialRaw(ctx, addr)
	if err != nil {
		return ""
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	// With port-mode standalone, only cached's own clients get a reply to CLUSTER NODES.
	if _, err := io.WriteString(conn, "CLIENT SETINFO LIB-NAME cached-node\r\nCLUSTER NODES\r\nQUIT\r\n"); err != nil {
		return ""
	}
	return clientPortFix(addr, io.LimitReader(conn, portProbeMaxLen))
}

// ownBusPort matches the replying node's line of CLUSTER NODES.
var ownBusPort = regexp.MustCompile(`@([1-9]\d{0,4})\S* myself`)

// clientPortFix derives a portProbe's fix from the reply of addr to CLUSTER NODES.
func clientPortFix(addr string, reply io.Reader) string {
	lines := bufio.NewScanner(reply)
	if lines.Scan() && lines.Text() == "+OK" { // the reply to CLIENT SETINFO
		lines.Scan()
	}
	if strings.IndexAny(lines.Text(), "$-") != 0 {
		return ""
	}
	fix := "restart this node with --join "
	if strings.Contains(lines.Text(), "cluster support disabled") {
		fix = "that node is standalone: restart it with --cluster-enabled yes, then " + fix
	}
	host, port, _ := net.SplitHostPort(addr)
	for lines.Scan() {
		if m := ownBusPort.FindStringSubmatch(lines.Text()); m != nil {
			return fix + net.JoinHostPort(host, m[1])
		}
	}
	if number, _ := strconv.Atoi(port); number+busPortOffset <= 65535 {
		return fix + net.JoinHostPort(host, strconv.Itoa(number+busPortOffset)) + " (the default bus port; if that node sets bus-port, use its value)"
	}
	return fix + "and the port in that node's bus-port setting"
}

// problems returns a Problem for each client port that is still in the join list.
func (p *portProbes) problems() (list []status.Problem) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, addr := range slices.Sorted(maps.Keys(p.byAddr)) {
		if probe := p.byAddr[addr]; probe.fix != "" && time.Since(probe.at) < 3*portProbeEvery {
			what := fmt.Sprintf("--join lists %s, which is a client port instead of a bus port", addr)
			list = append(list, status.Problem{What: what, Remedy: probe.fix, Down: true})
		}
	}
	return list
}
