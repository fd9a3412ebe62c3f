package client

import (
	"context"
	"iter"
	"strconv"

	"github.com/redis/rueidis"
)

// scanCount is how many keys the server looks at in one step.
const scanCount = 512

// Scan walks the keys that match the glob pattern ("" or "*": all), in a cluster
// those of all masters. A key that is there throughout is given at least once; it
// may be given twice. An error ends the walk.
func (c *Client) Scan(ctx context.Context, match string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for repeat := true; repeat; {
			var err error
			if repeat, err = c.scanOnce(ctx, match, yield); err != nil {
				yield("", err)
				return
			}
		}
	}
}

// scanOnce walks all nodes, and reports whether it may have missed keys because they moved.
func (c *Client) scanOnce(ctx context.Context, match string, yield func(string, error) bool) (repeat bool, err error) {
	nodes, err := c.scanNodes(ctx)
	var before string
	if err == nil && len(nodes) > 1 { // a single server restarts its own scan
		before, err = c.scanStart(ctx, nodes[0])
	}
	if err != nil {
		return false, err
	}
	for _, n := range nodes {
		if !c.scanNode(ctx, n, match, yield) {
			return false, nil
		}
	}
	if before == "" {
		return false, nil
	}
	after, err := c.scanStart(ctx, nodes[len(nodes)-1])
	return after != before, err
}

// scanStart returns the first cursor of CLUSTERSCAN, or "" if the server or the user lacks that command. The cursor
// changes when a colocation rule is withdrawn, which can move keys to a node that a walk has passed.
func (c *Client) scanStart(ctx context.Context, n rueidis.Client) (string, error) {
	cursor, _, err := c.scanStep(ctx, n, &request{name: "CLUSTERSCAN", args: []string{"0", "SLOT", "0"}, route: -1, kind: read})
	if _, refused := err.(*ServerError); refused { //nolint:errorlint // an Error wraps the replies that are not final
		return "", nil
	}
	return cursor, err
}

// scanNodes returns a transport for each node whose keys are to be walked.
// A nil transport stands for a server that scans the whole keyspace.
func (c *Client) scanNodes(ctx context.Context) ([]rueidis.Client, error) {
	l, err := c.up(ctx, &request{name: "SCAN"})
	if err != nil {
		return nil, err
	}
	if !l.redirects() {
		return []rueidis.Client{nil}, nil
	}
	t, err := c.Topology(ctx)
	if err != nil {
		return nil, err
	}
	known := l.Nodes()
	var nodes []rueidis.Client
	for _, addr := range t.leaders() {
		n, ok := known[addr]
		if !ok {
			return nil, &Error{"SCAN", ErrUnavailable, errNoNode(addr)}
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

type errNoNode string

func (e errNoNode) Error() string { return "not connected to " + string(e) }

func (c *Client) scanNode(ctx context.Context, n rueidis.Client, match string, yield func(string, error) bool) bool {
	cursor := "0"
	for {
		q := &request{name: "SCAN", args: []string{cursor}, route: -1, kind: read}
		if match != "" && match != "*" {
			q.args = append(q.args, "MATCH", match)
		}
		q.args = append(q.args, "COUNT", strconv.Itoa(scanCount))
		next, keys, err := c.scanStep(ctx, n, q)
		if err != nil {
			yield("", err)
			return false
		}
		for _, k := range keys {
			if !yield(k, nil) {
				return false
			}
		}
		if cursor = next; cursor == "0" {
			return true
		}
	}
}

func (c *Client) scanStep(ctx context.Context, n rueidis.Client, q *request) (next string, keys []string, err error) {
	if n == nil {
		m, err := c.send(ctx, q)
		if err != nil {
			return "", nil, err
		}
		return scanAnswer(Value{m})
	}
	for attempt := 1; ; attempt++ {
		if _, err := c.up(ctx, q); err != nil {
			return "", nil, err
		}
		c.stats.commands.add(1)
		m, err := n.Do(ctx, q.build(n.B())).ToMessage()
		if err == nil {
			return scanAnswer(Value{m})
		}
		if v := c.judge(ctx, q, err); !c.retry(ctx, v, attempt) {
			return "", nil, v.err
		}
	}
}

func scanAnswer(v Value) (next string, keys []string, err error) {
	parts, err := v.Array()
	if err != nil {
		return "", nil, err
	}
	if len(parts) != 2 {
		return "", nil, &ServerError{Code: "ERR", Message: "client: invalid SCAN reply: expected a cursor and a list of keys"}
	}
	if next, err = parts[0].Text(); err != nil {
		return "", nil, err
	}
	keys, err = parts[1].Texts()
	return next, keys, err
}
