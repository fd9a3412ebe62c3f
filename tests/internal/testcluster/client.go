package testcluster

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/peer"
)

// Dial connects to the client port and authenticates if the cluster has a password.
func (n *Node) Dial() (*peer.Client, error) { return n.DialAs(n.cluster.options.User, n.password()) }

// DialAs is Dial with other credentials. Without a user, it sends only the password, and without that no AUTH.
func (n *Node) DialAs(user, password string) (*peer.Client, error) {
	c, err := peer.Dial(n.Addr())
	if err != nil {
		return nil, err
	}
	if config := n.cluster.options.TLS; config != nil {
		config = config.Clone()
		config.ServerName = n.Endpoint().Host
		c = peer.NewClient(tls.Client(c.Conn(), config))
	}
	if password != "" {
		auth := []string{"AUTH", password}
		if user != "" {
			auth = []string{"AUTH", user, password}
		}
		if _, err := c.Do(auth...); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

func (n *Node) password() string {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	return n.cluster.password
}

// Do runs one command on a new connection.
func (n *Node) Do(args ...string) (any, error) {
	c, err := n.Dial()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Do(args...)
}

// Get requests a path from the HTTP port. If the request fails, it returns 0 and the error's text.
func (n *Node) Get(path string) (code int, body string) {
	o, base := n.cluster.options, url.URL{Scheme: "http", Host: n.HTTPAddr()}
	if o.TLS != nil {
		base.Scheme = "https"
	}
	if password := n.password(); password != "" {
		base.User = url.UserPassword(cmp.Or(o.User, "default"), password) // for http-auth
	}
	// This client uses no proxy and leaves no connection open on the node.
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: o.TLS}}
	r, err := client.Get(base.String() + path)
	if err != nil {
		return 0, err.Error()
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err != nil {
		return 0, err.Error()
	}
	return r.StatusCode, string(text)
}

// Status returns the cluster's status as this node reports it, without the list of partitions.
func (n *Node) Status() (s *cluster.Status, err error) {
	err = n.getJSON("/api/v1/status", &s)
	return s, err
}

// Partitions returns the partitions as this node reports them.
func (n *Node) Partitions() (list []cluster.PartitionStatus, err error) {
	err = n.getJSON("/api/v1/partitions", &list)
	return list, err
}

func (n *Node) getJSON(path string, v any) error {
	code, body := n.Get(path)
	if code != http.StatusOK {
		return fmt.Errorf("GET %s from %s: %d %s", path, n.ID, code, body)
	}
	return json.Unmarshal([]byte(body), v)
}
