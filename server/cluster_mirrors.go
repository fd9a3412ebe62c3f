package server

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/mirror"
	"github.com/cachedserver/cached/server/shard"
)

// What a cluster mirrors is in its metadata, by the mirror's name, so every node knows it. The leaders
// of partitions send (package mirror).

// mirrorTarget is a mirror as the metadata has it.
type mirrorTarget struct {
	Addresses []string `json:"addresses"`
	Prefixes  []string `json:"prefixes"`
	Mode      string   `json:"mode"` // values, invalidate
	User      string   `json:"user,omitempty"`
	Password  string   `json:"password,omitempty"`
	Version   uint64   `json:"version"` // of the metadata that it was said upon: after a change all keys are sent again
}

// The modes of a mirror.
const (
	mirrorValues = "values"
	mirrorNames  = "invalidate"
)

// adoptMirrors puts in force what the metadata says of mirrors.
func (r *replicatedConfig) adoptMirrors(s *meta.State) {
	var told []shard.Mirror
	var targets []mirror.Target
	for _, name := range slices.Sorted(maps.Keys(s.Mirrors)) {
		t, err := readMirrorTarget(s.Mirrors[name])
		if err != nil {
			r.srv.logger.Error("cannot parse a mirror definition in the cluster metadata", "mirror", name, "err", err)
			continue
		}
		told = append(told, shard.Mirror{Name: name, Version: t.Version, Prefixes: t.Prefixes, Names: t.Mode == mirrorNames})
		targets = append(targets, mirror.Target{
			Name: name, Version: t.Version, Addresses: t.Addresses, Prefixes: t.Prefixes, Names: t.Mode == mirrorNames, User: t.User, Password: t.Password,
		})
	}
	r.srv.shards.SetMirrors(told)
	r.srv.mirrors.Set(targets)
}

func readMirrorTarget(text string) (t mirrorTarget, err error) {
	return t, json.Unmarshal([]byte(text), &t)
}

// setMirror has the cluster keep a mirror; change makes it of what there is, nil: nothing.
func (r *replicatedConfig) setMirror(name string, change func(was *mirrorTarget) (*mirrorTarget, error)) error {
	return r.propose(func(s *meta.State) (meta.Command, error) {
		if s.Feature < meta.FeatureRelease4 {
			return meta.Command{}, errMirrorFeature
		}
		var was *mirrorTarget
		if text, there := s.Mirrors[name]; there {
			if t, err := readMirrorTarget(text); err == nil {
				was = &t
			}
		}
		next, err := change(was)
		cmd := meta.Command{Kind: meta.SetMirrors, Was: map[string]string{name: s.Mirrors[name]}}
		switch {
		case err != nil:
			return meta.Command{}, err
		case next == nil:
			cmd.Forget = []string{name}
			return cmd, nil
		case s.Mirrors[name] == "" && len(s.Mirrors) >= mostMirrors:
			return meta.Command{}, errMirrorCount
		}
		next.Version = s.Version + 1
		text, err := json.Marshal(next)
		cmd.Names = map[string]string{name: string(text)}
		return cmd, err
	})
}

// serveMirrors answers another node how this one's mirrors do.
func (srv *Server) serveMirrors(_ cluster.NodeID, _ []byte, reply func([]byte)) {
	b, err := json.Marshal(srv.mirrors.Figures())
	if err != nil {
		b = nil
	}
	reply(b)
}

// stoodStill is after how long without progress a mirror is a problem.
const stoodStill = 30 * time.Second

// mirrorProblems are mirrors that stand still, with what helps.
func (srv *Server) mirrorProblems() (list []cluster.Problem) {
	if len(srv.Node().Meta().Mirrors) == 0 {
		return nil
	}
	figures := srv.mirrorFigures()
	for _, name := range slices.Sorted(maps.Keys(figures)) {
		f := figures[name]
		what := fmt.Sprintf("mirror %s is %s behind", name, f.Lag.Round(time.Second))
		switch {
		case f.Fault != "":
			list = append(list, cluster.Problem{What: what + ": " + f.Fault, Remedy: "check that the target cluster is reachable and that the mirror's user has the permissions listed in docs/mirrors.md"})
		case f.Lag > stoodStill:
			list = append(list, cluster.Problem{What: what, Remedy: "if the mirror is new, wait for it to catch up. If the lag keeps growing, lower the write rate or add bandwidth between the clusters"})
		case f.Refused > 0:
			list = append(list, cluster.Problem{What: fmt.Sprintf("the target of mirror %s refuses %d keys: %s", name, f.Refused, f.Refusal),
				Remedy: "raise the target's quota, maxmemory or number of databases, or grant the missing permission. The mirror retries the keys automatically"})
		}
	}
	return list
}

// mirrorFigures are those of all nodes, by name.
func (srv *Server) mirrorFigures() map[string]mirror.Figures {
	sum := map[string]mirror.Figures{}
	add := func(list []mirror.Figures) {
		for _, f := range list {
			sum[f.Name] = sum[f.Name].Add(f)
		}
	}
	add(srv.mirrors.Figures())
	srv.member.AskPeers(membership.CallMirrors, nil, func(answer []byte) bool {
		var list []mirror.Figures
		if json.Unmarshal(answer, &list) == nil {
			add(list)
		}
		return false
	})
	return sum
}
