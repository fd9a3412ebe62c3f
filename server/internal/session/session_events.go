package session

import (
	"bytes"
	"strings"
	"time"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/recorder"
	"github.com/cachedserver/cached/server/internal/request"
)

// This file describes a session's commands for the timeline of events, which package recorder keeps.

func (s *session) actor() recorder.Caller {
	return recorder.Caller{User: s.user().Name(), Addr: s.caller.Addr()}
}

// expectRemovals is called for a write or a transaction that is about to run.
func (s *session) expectRemovals(cmd *command.Command, args [][]byte, now int64) {
	if cmd.Flags&(command.DenyOOM|command.Removes) == command.DenyOOM { // the common case
		s.removals.Store()
		return
	}

	db := s.caller.DB()
	if db != s.removals.DB() {
		s.reportRemovals()
	}
	s.removals.Expect(db, s.batch.CallsOf(new([1]request.Call), cmd, args), now)
}

// reportRemovals passes the counts on. It is called once for all commands that arrive together.
func (s *session) reportRemovals() {
	if keys, ok := s.removals.Take(); ok {
		s.srv.recorder.NoteRemovals(s.actor(), keys)
	}
}

// noteSpike records a slow command. It skips commands that are expected to wait, and delay nobody while they do.
func (srv *Service) noteSpike(by recorder.Caller, cmd *command.Command, args [][]byte, took time.Duration) {
	administers := cmd.Is(command.Admin) && !cmd.Is(command.Protected) && cmd.Name != "SAVE"
	if !administers && !cmd.Is(command.Blocking) && !srv.locals[cmd.ID()].lingers {
		name := strings.ToUpper(strings.Replace(cmd.FullName(), "|", " ", 1))
		srv.recorder.NoteSlow(by, name, recorder.ScriptLabel(cmd, args), took)
	}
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

// recordChanges wraps the handlers of the commands in recordedChanges, and of CONFIG SET. parent precedes their names.
func recordChanges(parent string, rows []local) []local {
	for i := range rows {
		name, run := parent+rows[i].Name, rows[i].run
		recordChanges(name+" ", rows[i].sub)
		if change, ok := recordedChanges[name]; ok {
			rows[i].run = func(s *session, c *engine.Call) {
				failures, by := c.Out.Errors(), s.actor()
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
				s.srv.recorder.NoteSettings(s.actor(), "CONFIG SET", before)
			}
		}
	}
	return rows
}
