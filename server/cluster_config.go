package server

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/internal/membership"
)

// replicatedConfig is the sharedConfig of a cluster. The meta group decides, whose state
// every node has. What that state says is put in force here whenever it has changed,
// before the node serves what follows from it, and what it does not say is each node's
// own, from its configuration.
//
//	Settings   name -> value as CONFIG SET had it
//	Users      name -> rules as ACL LIST shows them; "": there is none of that name
//	Functions  library -> code
//	Scripts    SHA1 -> text; dropped -> how often SCRIPT FLUSH was said
//	Prefixes   name, escaped as in URLs -> as command.SaidOf has it
//	Mirrors    name -> mirrorTarget
type replicatedConfig struct {
	srv *Server

	mu    sync.Mutex  // held while a state is put in force
	state *meta.State // guarded by mu; what is in force here

	learning atomic.Bool // of prefixes that the cluster does not know

	leaver atomic.Pointer[session] // deletes users, itself perhaps: it gets its reply first

	replicas int // that this node was told to begin a cluster with; 0: nothing was said
}

func newReplicatedConfig(srv *Server) *replicatedConfig {
	r := &replicatedConfig{srv: srv, state: meta.New()}
	if srv.config.Given("replicas") {
		r.replicas = int(srv.config.Int("replicas"))
	}
	return r
}

// join has it work with a node, which has not started yet.
func (r *replicatedConfig) join(node *cluster.Node) {
	node.OnMetadata(func(s *meta.State) { r.learn(node, s) })
	node.Handle(membership.CallAdopt, func(_ cluster.NodeID, body []byte, reply func([]byte)) { r.serveAdopt(node, body, reply) })
}

const (
	proposeFor   = 10 * time.Second
	proposeEvery = 20 * time.Millisecond

	// dropped stands for no script.
	dropped = "dropped"

	// Of the scripts that a node which joins is given at most; others it learns from
	// those who run them.
	mostScripts     = 1024
	mostScriptBytes = 4 << 20
)

// propose has the meta group commit a command that plan makes of the present state: again,
// if others were faster. A plan that names nothing, and sets nothing, is no change.
func (r *replicatedConfig) propose(plan func(*meta.State) (meta.Command, error)) error {
	if !r.srv.shards.Up() {
		return errNobodyDecides
	}
	node, began := r.srv.Node(), time.Now()
	for end := began.Add(proposeFor); ; time.Sleep(proposeEvery) {
		cmd, err := plan(node.Meta())
		if err != nil || cmd.Kind != meta.SetReplicas && len(cmd.Names)+len(cmd.Forget) == 0 {
			return err
		}
		said := make(chan error, 1)
		node.ProposeMeta(cmd, func(err error) { said <- err })
		select {
		case err = <-said:
		case <-time.After(time.Until(end)):
			err = cluster.ErrUnknown
		}
		switch {
		case err == nil:
			s := node.Meta()
			r.adopt(s)
			r.everywhere(node, s.Version)
			return nil
		case errors.Is(err, cluster.ErrUnknown):
			return errUnknownDecision
		case time.Now().After(end), errors.Is(err, cluster.ErrNotLeader) && time.Since(began) > r.srv.callTimeout():
			return errNobodyDecides
		}
	}
}

// everywhereFor bounds how long a change waits for nodes that seem to be alive.
const everywhereFor = time.Second

// everywhere waits until a version is in force on all nodes that answer.
func (r *replicatedConfig) everywhere(node *cluster.Node, version uint64) {
	nodes, asked := node.Topology().Nodes, 0
	done := make(chan struct{}, len(nodes))
	for _, n := range nodes {
		if n.ID == node.ID() || n.State == "dead" { // gossip may not have met who just joined
			continue
		}
		asked++
		node.CallAsync(n.ID, membership.CallAdopt, binary.AppendUvarint(nil, version), func([]byte, error) { done <- struct{}{} })
	}
	late := time.After(everywhereFor)
	for range asked {
		select {
		case <-done:
		case <-late:
			return
		}
	}
}

// serveAdopt answers when a version of the metadata is in force here.
func (r *replicatedConfig) serveAdopt(node *cluster.Node, body []byte, reply func([]byte)) {
	version, _ := binary.Uvarint(body)
	node.AwaitMetadata(version, func() {
		r.srv.shards.Begin(func() {
			r.adopt(node.Meta())
			reply(nil)
		})
	})
}

// apply is sharedConfig.apply for a cluster.
func (r *replicatedConfig) apply(by *session, plan func() (change, error)) error {
	if by != nil {
		r.leaver.Store(by)
		defer r.leaver.CompareAndSwap(by, nil)
	}
	return r.propose(func(s *meta.State) (meta.Command, error) {
		r.adopt(s)
		ch, err := plan()
		if err != nil {
			return meta.Command{}, err
		}
		return ch.command(s), nil
	})
}

// command is the change as the meta group keeps it. It counts only if what it names is
// still as it is in s.
func (ch *change) command(s *meta.State) meta.Command {
	switch {
	case ch.replicas == s.Replicas && s.Replicas != 0:
		return meta.Command{}
	case ch.replicas != 0:
		return meta.Command{Kind: meta.SetReplicas, Generation: uint64(ch.replicas)}
	case ch.settings != nil:
		return meta.Command{Kind: meta.SetSettings, Names: ch.settings}
	case ch.users != nil:
		return meta.Command{Kind: meta.SetUsers, Names: ch.users, Was: valuesOf(ch.users, s.Users)}
	case ch.libraries != nil:
		return ch.libraryCommand(s)
	case ch.noScripts:
		return forgetScripts(s)
	}
	return keepScripts(s, ch.scripts)
}

// valuesOf is what a table says of the names of another; "": nothing.
func valuesOf(names, table map[string]string) map[string]string {
	was := make(map[string]string, len(names))
	for name := range names { // order: a map comes of it
		was[name] = table[name]
	}
	return was
}

func (ch *change) libraryCommand(s *meta.State) meta.Command {
	cmd := meta.Command{Kind: meta.SetFunctions, Names: map[string]string{}, Was: valuesOf(ch.libraries, s.Functions)}
	for _, name := range slices.Sorted(maps.Keys(ch.libraries)) {
		if code := ch.libraries[name]; code != "" {
			cmd.Names[name] = code
		} else {
			cmd.Forget = append(cmd.Forget, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Functions)) {
		if _, named := ch.libraries[name]; ch.onlyLibraries && !named {
			cmd.Forget = append(cmd.Forget, name)
		}
	}
	return cmd
}

// keepScripts adds scripts, and forgets others where there are too many.
func keepScripts(s *meta.State, scripts map[string]string) meta.Command {
	cmd := meta.Command{Kind: meta.SetScripts, Names: map[string]string{}}
	n, bytes := len(s.Scripts), 0
	for _, text := range s.Scripts { // order: a sum
		bytes += len(text)
	}
	for sha, body := range scripts { // order: a sum
		if s.Scripts[sha] == "" {
			cmd.Names[sha] = body
			n, bytes = n+1, bytes+len(body)
		}
	}
	if len(cmd.Names) == 0 {
		return cmd
	}
	for _, sha := range slices.Sorted(maps.Keys(s.Scripts)) {
		if n <= mostScripts && bytes <= mostScriptBytes {
			break
		}
		if sha != dropped {
			cmd.Forget = append(cmd.Forget, sha)
			n, bytes = n-1, bytes-len(s.Scripts[sha])
		}
	}
	return cmd
}

// forgetScripts counts how often that was asked for, so that each node sees it.
func forgetScripts(s *meta.State) meta.Command {
	times, _ := strconv.Atoi(s.Scripts[dropped])
	cmd := meta.Command{
		Kind: meta.SetScripts, Names: map[string]string{dropped: strconv.Itoa(times + 1)},
		Was: map[string]string{dropped: s.Scripts[dropped]},
	}
	for _, sha := range slices.Sorted(maps.Keys(s.Scripts)) {
		if sha != dropped {
			cmd.Forget = append(cmd.Forget, sha)
		}
	}
	return cmd
}

// adopt puts in force what has changed since it was last called.
func (r *replicatedConfig) adopt(next *meta.State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	was := r.state
	if next.Version <= was.Version && next.ClusterID == was.ClusterID {
		return
	}
	r.state = next
	if was.Importing() != next.Importing() {
		r.srv.disk.SetImporting(next.Importing())
	}
	if r.srv.admission.joining.Load() {
		defer r.srv.closeChanged(r.srv.rulesByUser())
	}
	ch := between(was, next)
	ch.by = r.leaver.Load()
	r.srv.shared.enact(&ch)
	r.adoptPrefixes(next)
	r.adoptMirrors(next)
}

// between is what has to change on a node that has one state in force and is to have the next.
func between(was, next *meta.State) change {
	ch := change{
		replicas:  next.Replicas,
		settings:  differing(was.Settings, next.Settings),
		users:     differing(was.Users, next.Users),
		libraries: differing(was.Functions, next.Functions),
		noScripts: was.Scripts[dropped] != next.Scripts[dropped],
		scripts:   differing(was.Scripts, next.Scripts),
	}
	if ch.noScripts {
		ch.scripts = maps.Clone(next.Scripts)
	}
	delete(ch.scripts, dropped)
	for name := range was.Functions { // order: a map comes of it
		if next.Functions[name] == "" {
			ch.libraries[name] = ""
		}
	}
	return ch
}

// differing is what next says that was not so before.
func differing(was, next map[string]string) map[string]string {
	changed := map[string]string{}
	for name, value := range next { // order: a map comes of it
		if old, there := was[name]; !there || old != value {
			changed[name] = value
		}
	}
	return changed
}
