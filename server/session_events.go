package server

import (
	"bytes"
	"crypto/sha1"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/internal/recorder"
	"github.com/cachedserver/cached/server/internal/request"
)

// This file describes a session's commands for the timeline of events, which package recorder keeps.

func (s *session) caller() recorder.Caller {
	return recorder.Caller{User: s.user().Name(), Addr: s.clientAddr()}
}

// describeFlush describes a call that empties or swaps databases. ok is false for other calls and invalid arguments.
func describeFlush(cmd *command.Command, args [][]byte, db int64) (d recorder.Deletion, ok bool) {
	switch {
	case !cmd.Is(command.Empties):
		return d, false
	case cmd.Is(command.Swaps):
		a, isA := protocol.ParseInt(args[1])
		b, isB := protocol.ParseInt(args[2])
		return recorder.Deletion{Text: fmt.Sprintf("SWAPDB of databases %d and %d", a, b)}, isA && isB && a != b
	case cmd.Is(command.EmptiesSelected):
		d.Text = fmt.Sprintf("%s of database %d", cmd.Name, db)
	default:
		d.Text = cmd.Name + " of all databases"
	}
	return d, len(args) == 1 || len(args) == 2 && (argv.Is(args[1], "SYNC") || argv.Is(args[1], "ASYNC"))
}

// noteFlush records a flush before it runs, because a flush that fails may have emptied some partitions.
func (s *session) noteFlush(cmd *command.Command, args [][]byte) {
	if d, ok := describeFlush(cmd, args, int64(s.db.Load())); ok {
		s.srv.recorder.NoteDeletion(s.caller(), d)
	}
}

// queuedFlushes returns the flushes in a transaction. Only the client's node records them.
func (s *session) queuedFlushes(tx *transaction) (list []recorder.Deletion) {
	if tx.flags&command.Empties == 0 || s.remote != nil {
		return nil
	}
	db := int64(s.db.Load())
	for _, q := range tx.queue {
		if q.Cmd.Name == "SELECT" {
			if n, ok := protocol.ParseInt(q.Args[1]); ok && n >= 0 && n < int64(s.srv.ks.Databases()) {
				db = n
			}
		} else if d, ok := describeFlush(q.Cmd, q.Args, db); ok && s.may(q.Cmd, q.Args) {
			d.Text += " in a transaction"
			list = append(list, d)
		}
	}
	return list
}

// noteQueuedFlushes records a transaction's flushes, unless the reply at mark says that it did not run.
func (s *session) noteQueuedFlushes(list []recorder.Deletion, out *protocol.Writer, mark int) {
	if len(list) == 0 {
		return
	}
	reply, _ := out.Since(mark)
	if request.IsNullReply(reply) || request.IsErrorReply(reply) && request.CodeOf(reply) != "UNKNOWNOUTCOME" {
		return
	}
	for _, d := range list {
		s.srv.recorder.NoteDeletion(s.caller(), d)
	}
}

// noteFlush records a script's flush. A cluster may discard a run, so it waits for the commit.
func (h *scriptHost) noteFlush(cmd *command.Command, args [][]byte) {
	d, ok := describeFlush(cmd, args, int64(h.sub.DB.Index()))
	if !ok {
		return
	}
	d.Text, d.Detail = d.Text+" in a script", scriptLabel(h.call.Cmd, h.call.Args)
	to, by := h.session.srv.recorder, h.session.caller()
	if h.tx.Attempt().Speculative() {
		h.tx.AfterCommit(func(bool) { to.NoteDeletion(by, d) })
	} else {
		to.NoteDeletion(by, d)
	}
}

// scriptLabel names the script or function that a call runs. It returns "" for other commands.
func scriptLabel(cmd *command.Command, args [][]byte) string {
	switch {
	case !request.RunsScript(cmd) || len(args) < 2:
		return ""
	case strings.HasPrefix(cmd.Name, "FCALL"):
		return "function " + string(args[1])
	case strings.HasPrefix(cmd.Name, "EVALSHA"):
		return "script " + string(args[1])
	default:
		return fmt.Sprintf("script %x", sha1.Sum(args[1]))
	}
}

// noteScanDeletion records a step of RM, given its call of SCAN.
func (s *session) noteScanDeletion(scan [][]byte, deleted int64) {
	if deleted == 0 {
		return
	}
	pattern, kind := "*", ""
	for i := 2; i+1 < len(scan); i += 2 {
		if argv.Is(scan[i], "MATCH") {
			pattern = string(scan[i+1])
		} else if argv.Is(scan[i], "TYPE") {
			kind = " of type " + string(scan[i+1])
		}
	}
	s.srv.recorder.NoteDeletion(s.caller(), recorder.Deletion{
		Text: fmt.Sprintf("cached delete or RM deleted keys in database %d", s.db.Load()), Detail: "pattern " + pattern + kind, Keys: deleted,
	})
}

// noteSpike records a slow command. It skips commands that are expected to wait, and delay nobody while they do.
func (srv *Server) noteSpike(by recorder.Caller, cmd *command.Command, args [][]byte, took time.Duration) {
	administers := cmd.Is(command.Admin) && !cmd.Is(command.Protected) && cmd.Name != "SAVE"
	if !administers && !cmd.Is(command.Blocking) && !srv.locals[cmd.ID()].lingers {
		name := strings.ToUpper(strings.Replace(cmd.FullName(), "|", " ", 1))
		srv.recorder.NoteSlow(by, name, scriptLabel(cmd, args), took)
	}
}

// notePrefixRule records a successful PREFIX SET or PREFIX DEL.
func (s *session) notePrefixRule(args [][]byte) {
	text := "PREFIX " + strings.ToUpper(string(args[1])) + " was applied"
	s.srv.recorder.NoteChange(s.caller(), activity.KindSetting, text, string(bytes.Join(args[2:], []byte(" "))))
}

// recordedChanges lists the commands, other than CONFIG SET, whose success is an event. The event shows the
// arguments from first up to end, which excludes those that may be secret.
var recordedChanges = map[string]struct {
	kind, text string
	first, end int
}{
	"ACL SETUSER":    {activity.KindSetting, "ACL SETUSER created or changed a user", 2, 3},
	"ACL DELUSER":    {activity.KindSetting, "ACL DELUSER deleted users", 2, 32},
	"ACL LOAD":       {activity.KindSetting, "ACL LOAD replaced the users", 2, 2},
	"FUNCTION FLUSH": {activity.KindSetting, "FUNCTION FLUSH deleted all functions", 2, 2},
	"REPLICAOF":      {activity.KindSetting, "REPLICAOF changed the node's primary", 1, 3},
	"SLAVEOF":        {activity.KindSetting, "SLAVEOF changed the node's primary", 1, 3},
	"MIRROR ADD":     {activity.KindMirror, "MIRROR ADD started a mirror", 2, 4},
	"MIRROR DEL":     {activity.KindMirror, "MIRROR DEL stopped a mirror", 2, 3},
	"MIRROR RESYNC":  {activity.KindMirror, "MIRROR RESYNC restarted a mirror", 2, 3},
}

// recordChanges wraps the handlers of the commands that change the configuration. parent precedes their names.
func recordChanges(parent string, rows []local) []local {
	for i := range rows {
		name, run := parent+rows[i].Name, rows[i].run
		recordChanges(name+" ", rows[i].sub)
		if change, ok := recordedChanges[name]; ok {
			rows[i].run = func(s *session, c *engine.Call) {
				failures, by := c.Out.Errors(), s.caller()
				detail := string(bytes.Join(c.Args[change.first:min(change.end, len(c.Args))], []byte(" ")))
				if run(s, c); c.Out.Errors() == failures {
					s.srv.recorder.NoteChange(by, change.kind, change.text, detail)
				}
			}
		} else if name == "CONFIG SET" {
			rows[i].run = func(s *session, c *engine.Call) {
				before := map[string]string{}
				for _, setting := range s.srv.locals[c.Cmd.ID()].names(s, c.Args) {
					before[strings.ToLower(setting)] = s.srv.config.String(setting)
				}
				run(s, c)
				s.srv.noteSettings(s.caller(), "CONFIG SET", before)
			}
		}
	}
	return rows
}

// noteSettings records the settings whose values differ from before.
func (srv *Server) noteSettings(by recorder.Caller, cause string, before map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if was, now := before[name], srv.config.String(name); was != now {
			text := cause + " changed " + name
			if !srv.config.Sensitive(name) {
				text += fmt.Sprintf(" from %q to %q", was, now)
			}
			srv.recorder.NoteChange(by, activity.KindSetting, text, "")
		}
	}
}

// settingValues returns the value of every setting, also under its former names.
func (srv *Server) settingValues() map[string]string {
	values := map[string]string{}
	for _, p := range srv.config.Get("*") {
		values[p.Name] = srv.config.String(p.Name)
	}
	return values
}

// noteReload records what a reload has changed, given the earlier results of settingValues and Config.Changed.
func (srv *Server) noteReload(values map[string]string, customized []config.Pair) {
	before := map[string]string{}
	for _, p := range append(customized, srv.config.Changed()...) {
		if was, ok := values[p.Name]; ok {
			before[p.Name] = was
		}
	}
	srv.noteSettings(recorder.Caller{}, "a reload of the configuration file", before)
}
