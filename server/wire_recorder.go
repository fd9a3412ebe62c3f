package server

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/internal/recorder"
	"github.com/cachedserver/cached/server/stats"
)

func (srv *Server) newRecorder() *recorder.Recorder {
	o := recorder.Options{
		Node: recorderNode{srv}, Config: srv.config, Keyspace: srv.ks, Table: srv.table, Stats: srv.stats,
		HotKeys: srv.hotKeys.Sampled(), Member: &srv.member, Outages: srv.outages, OnLookups: srv.keyStats.CollectLookups,
		Mirrors: srv.mirrors.Figures, Logger: srv.logger, EventFile: srv.eventFile, Keys: srv.encryption.Ring(),
		Version: Version, Started: srv.started, Now: srv.now,
	}
	srv.mode.configureRecorder(&o)
	return recorder.New(o)
}

// eventFile returns the file for the timeline of events, or "" if the node keeps no data on disk.
func (srv *Server) eventFile() string {
	if srv.o.AnyPort || !srv.config.Bool("appendonly") && !srv.disk.SavePoints() {
		return ""
	}
	name := "events.json"
	if srv.mode.hasCluster() { // the nodes of one machine may share dir
		name = fmt.Sprintf("events-%d.json", srv.config.BasePort())
	}
	return filepath.Join(srv.config.String("dir"), name)
}

func (r nodeReports) Events() []activity.Event { return r.srv.recorder.Events() }

// Activity returns the current state of the node. may reports whether the user may run a command. Keys,
// arguments and clients are included only if the user may run the command that shows them.
func (srv *Server) Activity(may func(command string) bool) *activity.Now {
	return srv.recorder.Activity(portOf(cmp.Or(srv.Addr(), srv.AddrTLS())), may)
}

// History returns the node's time series of the last hour.
func (srv *Server) History() *activity.History { return srv.recorder.History() }

// Replies returns the total statistics of all commands except the blocking ones.
func (srv *Server) Replies() *stats.Reading { return srv.recorder.Replies() }

// recorderNode implements recorder.Node.
type recorderNode struct{ srv *Server }

func (n recorderNode) Usage() *info.Usage  { return n.srv.usage() }
func (n recorderNode) TakesClients() error { return n.srv.TakesClients() }
func (n recorderNode) BlockedClients() int { return n.srv.blockedClients() }

func (n recorderNode) LargestClients(limit int) (list []activity.Client) {
	now := n.srv.clock.Millis()
	all := n.srv.sessions()
	memory := make(map[*session]int64, len(all))
	for _, s := range all {
		memory[s] = s.memory()
	}
	slices.SortStableFunc(all, func(a, b *session) int { return cmp.Compare(memory[b], memory[a]) })
	for _, s := range all[:min(len(all), limit)] {
		who := s.caller.Identity()
		list = append(list, activity.Client{
			ID: s.publicID(), Address: s.conn.RemoteAddr(), Name: activity.Text(who.Name), User: activity.Text(who.User.Name()),
			Library: activity.Text(who.LibName), Command: s.lastName(), Age: (now - s.created) / 1000,
			Idle: max(now-s.conn.LastActive(), 0) / 1000, Memory: memory[s],
		})
	}
	return list
}

// mayRun reports whether the user's rights allow a command. See acl.Words for its form.
func (s *session) mayRun(words string) bool {
	cmd, args, err := s.srv.resolve(words)
	return err == nil && s.may(cmd, args)
}

// resolve finds a command by its words.
func (srv *Server) resolve(words string) (*command.Command, [][]byte, error) {
	args := acl.Words(words)
	cmd, err := srv.table.Resolve(args)
	return cmd, args, err
}
