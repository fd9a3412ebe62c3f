package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/cachedserver/cached/internal/respconn"
	"github.com/cachedserver/cached/protocol"
)

// pinnedNode is a connection that only ever reaches one server. After a reconnect, it sends no
// command to another process that now has the address. It is safe for concurrent use.
type pinnedNode struct {
	addr string
	id   string // of the cached cluster, or else of the process

	mu        sync.Mutex // guards what follows
	conn      node
	clientID  int64 // of the last connection; 0: unknown
	clustered bool  // a node of a cached cluster
}

var errOtherServer = errors.New("the server has restarted, or its address now leads to another server")

// pin connects to the server that currently has the address.
func (s *source) pin(addr string) (*pinnedNode, error) {
	p := &pinnedNode{addr: addr, conn: node{addr: addr, dial: s.Dial}}
	var err error
	if p.id, err = p.identify(); err != nil {
		p.close()
		return nil, err
	}
	p.replaceConnection()
	return p, nil
}

// replaceConnection has the server close the previous connection, so that a command that is still
// in transit on it cannot run after later ones. It does nothing if the user lacks the permission.
func (p *pinnedNode) replaceConnection() {
	if p.clustered { // client IDs are per node, but id does not tell the nodes apart
		return
	}
	if p.clientID != 0 {
		p.conn.do("CLIENT", "KILL", "ID", strconv.FormatInt(p.clientID, 10)) //nolint:errcheck // a network error closes conn
	}
	if p.conn.conn != nil {
		r, _ := p.conn.do("CLIENT", "ID")
		p.clientID = r.Int
	}
}

func (p *pinnedNode) identify() (string, error) {
	info, err := p.conn.info("server")
	if err != nil {
		return "", err
	}
	cluster, err := p.conn.members(info)
	p.clustered = cluster.Cluster != ""
	return cmp.Or(cluster.Cluster, info["run_id"]), err
}

// connect verifies every new connection. The caller holds mu.
func (p *pinnedNode) connect() error {
	if p.conn.conn != nil {
		return nil
	}
	id, err := p.identify()
	if err == nil && id != p.id {
		err = fmt.Errorf("%s: %w", p.addr, errOtherServer)
	}
	if err != nil {
		p.conn.close()
		return err
	}
	if p.replaceConnection(); p.conn.conn == nil {
		return fmt.Errorf("the connection to %s failed", p.addr)
	}
	return nil
}

func (p *pinnedNode) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conn.close()
}

func (p *pinnedNode) do(words ...string) (protocol.Reply, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.connect(); err != nil {
		return protocol.Reply{}, err
	}
	return p.conn.do(words...)
}

func (p *pinnedNode) info(section string) (fields, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.connect(); err != nil {
		return nil, err
	}
	return p.conn.info(section)
}

// insistFor is how long the last steps of a cutover wait for a server to become available again.
const insistFor = 5 * time.Second

// insist retries an idempotent step after network errors and transient replies. It ignores
// cancellation, because the step leaves the source and the target in a consistent state.
func insist(step func() error) error {
	err := step()
	for deadline := time.Now().Add(insistFor); mayPass(err) && time.Now().Before(deadline); err = step() {
		time.Sleep(100 * time.Millisecond)
	}
	return err
}

// mayPass reports whether a retry could succeed.
func mayPass(err error) bool {
	var reply respconn.ReplyError
	if errors.As(err, &reply) {
		return isTransient(string(reply))
	}
	return err != nil && !isPermanent(err) && !errors.Is(err, errOtherServer)
}
