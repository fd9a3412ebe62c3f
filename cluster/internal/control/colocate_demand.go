package control

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sync"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

// This file collects the measurements for colocate_fit.go from the leaders.

type demandRequest struct {
	Partitions []int         `json:"partitions"`
	To         *layout.Rules `json:"to,omitempty"`
}

type demandAnswer struct {
	Groups  map[int]map[string]*GroupDemand `json:"groups,omitempty"` // by partition
	Refusal string                          `json:"refusal,omitempty"`
}

// measureDemand returns the result of DemandMeter.MeasureDemand for each partition.
func (co *Coordinator) measureDemand(ctx context.Context, s *meta.State, to *layout.Rules) ([]map[string]*GroupDemand, error) {
	led := map[meta.NodeID][]int{}
	for p := range s.DurablePartitions() {
		leader := co.peers.Topology().Partition(p).Leader
		if leader == "" {
			return nil, fmt.Errorf("partition %d has no leader", p)
		}
		led[leader] = append(led[leader], p)
	}
	ids := s.NodeIDs()
	demand, failures := make([]map[string]*GroupDemand, len(s.DurablePartitions())), make([]error, len(ids))
	var asked sync.WaitGroup
	for i, id := range ids {
		r := demandRequest{led[id], to}
		if len(r.Partitions) == 0 {
			continue
		}
		asked.Go(func() {
			var a demandAnswer
			if id == co.me.Node {
				a = co.answerDemand(ctx, r)
			} else if b, err := co.proc.Bus().Call(ctx, id, wire.KindDemand, wire.Encode(r)); err != nil || json.Unmarshal(b, &a) != nil {
				failures[i] = fmt.Errorf("node %s does not respond", id)
			}
			if a.Refusal != "" {
				failures[i] = fmt.Errorf("node %s: %s", id, a.Refusal)
			}
			for _, p := range r.Partitions {
				demand[p] = a.Groups[p]
			}
		})
	}
	asked.Wait()
	return demand, cmp.Or(failures...)
}

func (co *Coordinator) serveDemand(r bus.Request) {
	var request demandRequest
	if json.Unmarshal(r.Body, &request) != nil {
		r.Refuse("malformed request to measure a move")
		return
	}
	co.proc.Go(func() { r.Reply(wire.Encode(co.answerDemand(co.proc.Context(), request))) })
}

func (co *Coordinator) answerDemand(ctx context.Context, r demandRequest) (a demandAnswer) {
	meter, ok := co.options.Machine.(DemandMeter)
	if !ok {
		return a
	}
	ctx, cancel := context.WithTimeout(ctx, replicas.MeasureTimeout)
	defer cancel()
	a.Groups = map[int]map[string]*GroupDemand{}
	for _, p := range r.Partitions {
		if p < 0 || p >= len(co.metadata.Meta().DurablePartitions()) {
			return demandAnswer{Refusal: fmt.Sprintf("it does not know partition %d yet", p)}
		}
		groups, err := meter.MeasureDemand(ctx, p, r.To)
		if err != nil {
			return demandAnswer{Refusal: fmt.Sprintf("partition %d: %v", p, err)}
		}
		a.Groups[p] = groups
	}
	return a
}
