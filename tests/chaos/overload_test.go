package chaos

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// overload sends deep pipelines of writes, scripts and transactions from many connections.
func (n *nemesis) overload() error {
	value := strings.Repeat("v", 200)
	n.stampede(func(id int, c *client) (reuse bool) {
		var commands [][]string
		for i := range 32 {
			key, other := fmt.Sprint("overload:", id+i), fmt.Sprint("overload:", id+i+1)
			switch id % 4 {
			case 0:
				commands = append(commands, []string{"EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", key, value})
			case 1:
				commands = append(commands, []string{"MULTI"}, []string{"SET", key, value}, []string{"DEL", other}, []string{"EXEC"})
			default:
				commands = append(commands, []string{"SET", key, value}, []string{"GET", other})
			}
		}
		_, err := c.pipeline(commands)
		return err == nil
	})
	return nil
}

// reconnects opens a new connection for every request.
func (n *nemesis) reconnects() error {
	n.stampede(func(id int, c *client) (reuse bool) {
		c.do("GET", fmt.Sprint("overload:", id)) //nolint:errcheck // the workers check the cluster's replies
		return false
	})
	return nil
}

// stampede runs clients that time out early and then reconnect immediately.
func (n *nemesis) stampede(request func(id int, c *client) (reuse bool)) {
	const clients, connectionsEach = 450, 10
	nodes, end := n.cluster.Running(), time.Now().Add(1500*time.Millisecond)
	var all sync.WaitGroup
	for id := range clients {
		all.Go(func() {
			for i := 0; i < connectionsEach && time.Now().Before(end); i++ {
				c, err := dialClientPort(nodes[id%len(nodes)], 700*time.Millisecond)
				if err != nil {
					continue
				}
				for reuse := true; reuse && time.Now().Before(end); {
					reuse = request(id, c)
				}
				c.close()
			}
		})
	}
	all.Wait()
}
