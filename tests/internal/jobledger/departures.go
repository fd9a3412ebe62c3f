package jobledger

import (
	"fmt"
	"time"
)

// noticeTime is the time that a node gets to notice a request or a closed connection.
const noticeTime = 200 * time.Millisecond

// Departure is a set of idle workers that will disconnect. Their queues have no other workers.
type Departure struct {
	workload *Workload
	queues   []*queue
	nodes    []int
	conns    []Conn
}

// PrepareDeparture blocks one worker per removing pop on every node but the one that is about to fail.
// Conn.Close must interrupt Conn.Do.
func (w *Workload) PrepareDeparture(failing int) (*Departure, error) {
	d := &Departure{workload: w}
	for _, k := range kinds {
		if k.blocks() && k.finish == "" {
			d.queues = append(d.queues, w.newQueue(fmt.Sprint("departed", len(w.departed), ":"), k))
		}
	}
	w.departed = append(w.departed, d.queues...)
	for i := 1; i < w.nodes; i++ {
		node := (failing + i) % w.nodes
		d.nodes = append(d.nodes, node)
		for _, q := range d.queues {
			conn, err := w.dial(node)
			if err != nil {
				return nil, err
			}
			d.conns = append(d.conns, conn)
			go conn.Do(q.commands(q.pop, "$t", "0")) //nolint:errcheck // Leave interrupts it
		}
	}
	time.Sleep(noticeTime)
	return d, nil
}

// Leave disconnects the workers and then pushes a job for each. The ledger excuses no loss of these jobs.
func (d *Departure) Leave() {
	for _, conn := range d.conns {
		conn.Close()
	}
	time.Sleep(noticeTime)
	for _, node := range d.nodes {
		d.workload.each(d.queues, node, func(c *client) { c.push() })
	}
}
