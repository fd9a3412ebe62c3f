package stack

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/client"
)

// Health is what a node of the cache says of itself.
type Health struct {
	Up         bool
	Whole      bool  // all partitions have a leader
	Partitions int64 // of the cluster; 0 for a server that is alone
	Leads      int64 // partitions
	Info       map[string]string
}

// Number is a figure of INFO, or 0.
func (h Health) Number(field string) int64 {
	n, _ := strconv.ParseInt(h.Info[field], 10, 64)
	return n
}

// Watch is a connection to one node, to ask how it is.
type Watch struct{ c *client.Client }

// Close closes the connection.
func (w *Watch) Close() error { return w.c.Close() }

// Do runs a command on the node.
func (w *Watch) Do(ctx context.Context, args ...any) (client.Value, error) {
	return w.c.Do(ctx, args...)
}

// Health asks the node.
func (w *Watch) Health(ctx context.Context) Health {
	v, err := w.c.Do(ctx, "INFO")
	if err != nil {
		return Health{}
	}
	text, _ := v.Text()
	h := Health{Up: true, Info: map[string]string{}}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			h.Info[name] = value
		}
	}
	h.Partitions, h.Leads = h.Number("cluster_partitions"), h.Number("cluster_partitions_led")
	h.Whole = h.Info["cluster_enabled"] != "1" || h.Info["cluster_state"] == "ok"
	return h
}

// settled is the part of NODE STATUS that says whether anything still moves.
type settled struct {
	Partitions, Led, Healthy int
	Copies                   int                                    // wanted of each partition
	Following                int                                    `json:"following_traffic"` // partitions whose leaders are not balanced
	Cache                    struct{ Partitions, Led, Healthy int } // the fields above describe the durable partitions
	Moves                    []struct{}
	Nodes                    []struct {
		State string
		Ready bool
		Leads int64

		Replicas, Wanted int
	}
}

func (w *Watch) status(ctx context.Context) (s settled, err error) {
	v, err := w.c.Do(ctx, "NODE", "STATUS")
	if err != nil {
		return s, err
	}
	text, _ := v.Text()
	err = json.Unmarshal([]byte(text), &s)
	return s, err
}

// Unsettled asks the node whether the cluster is as it will stay: so many nodes are
// ready, each leads its share, all copies are caught up and nothing moves. It
// returns what is not so yet, or "".
func (w *Watch) Unsettled(ctx context.Context, nodes int) string {
	s, err := w.status(ctx)
	if err != nil {
		return err.Error()
	}
	s.Partitions, s.Led, s.Healthy = s.Partitions+s.Cache.Partitions, s.Led+s.Cache.Led, s.Healthy+s.Cache.Healthy
	whole := s.Healthy
	if nodes < s.Copies {
		whole = s.Led // there are fewer nodes than copies are wanted
	}
	ready := 0
	for _, n := range s.Nodes {
		if n.State == "alive" && n.Ready && n.Replicas >= n.Wanted && (s.Following > 0 || n.Leads >= share(int64(s.Cache.Partitions), nodes)) {
			ready++
		}
	}
	switch {
	case s.Partitions <= 0:
		return "the cluster has no partitions yet"
	case s.Led != s.Partitions:
		return fmt.Sprintf("only %d of %d partitions have a leader", s.Led, s.Partitions)
	case ready < nodes:
		return fmt.Sprintf("only %d of %d nodes are ready", ready, nodes)
	case whole != s.Partitions:
		return fmt.Sprintf("only %d of %d partitions are healthy", whole, s.Partitions)
	case len(s.Moves) > 0:
		return "partitions are still moving between nodes"
	}
	return ""
}

// WaitCache waits until the embedded cluster of each region is settled.
func (s *Stack) WaitCache(ctx context.Context) error {
	for region := 1; len(s.In(region, roleNode)) > 0; region++ {
		if err := s.settle(ctx, s.In(region, roleNode)); err != nil {
			return err
		}
	}
	return nil
}

// settle waits until a cluster is settled, by the word of each of its nodes, and has been
// for a moment.
func (s *Stack) settle(ctx context.Context, nodes []*Process) error {
	const moments = 4
	var watches []*Watch
	defer func() {
		for _, w := range watches {
			w.Close()
		}
	}()
	for _, p := range nodes {
		w, err := s.NewWatch(p.Addr)
		if err != nil {
			return err
		}
		watches = append(watches, w)
	}
	calm, last := 0, ""
	err := until(ctx, "the cache to become healthy", func() bool {
		calm++
		for i, w := range watches {
			said := w.unwhole(ctx, len(watches))
			if said != "" && ctx.Err() == nil {
				last = ". Last status from " + nodes[i].Name + ": " + said
			}
			if said != "" {
				calm = 0
				break
			}
		}
		return calm >= moments
	})
	if err != nil {
		return fmt.Errorf("%w%s", err, last)
	}
	return nil
}

// unwhole tells what the node says is not as it will stay, or "".
func (w *Watch) unwhole(ctx context.Context, nodes int) string {
	if h := w.Health(ctx); !h.Up {
		return "INFO failed"
	} else if !h.Whole {
		return "cluster_state is " + h.Info["cluster_state"]
	}
	return w.Unsettled(ctx, nodes)
}

// share is the number of partitions that a node leads at least when all is well.
func share(partitions int64, nodes int) int64 { return partitions / int64(nodes) * 3 / 4 }
