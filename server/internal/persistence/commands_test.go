package persistence

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/persist"
)

type fakeDisk struct {
	part string
	err  error
}

func (d fakeDisk) Save() (string, error)              { return d.part, d.err }
func (d fakeDisk) BGSave(schedule bool) (bool, error) { return schedule, d.err }
func (d fakeDisk) Rewrite() (bool, error)             { return false, d.err }
func (fakeDisk) LastSave() time.Time                  { return time.Unix(42, 0) }

func TestReplies(t *testing.T) {
	handlers := map[string]func(Handler, *engine.Call){}
	for _, c := range Commands() {
		handlers[c.Name] = c.Run
	}
	for _, tc := range []struct {
		line   string
		disk   fakeDisk
		prefix string
	}{
		{"SAVE", fakeDisk{}, "+OK"},
		{"SAVE", fakeDisk{part: "2 of 4 partitions"}, "+PARTIAL 2 of 4 partitions were written"},
		{"SAVE", fakeDisk{err: fmt.Errorf("disk full: %w", persist.ErrNotSaved)}, "-" + string(ErrSaveFailed)},
		{"BGSAVE schedule", fakeDisk{}, "+Background saving scheduled"},
		{"BGSAVE now", fakeDisk{}, "-ERR syntax error"},
		{"BGSAVE", fakeDisk{err: persist.ErrRewriting}, "-" + string(errRewriting)},
		{"BGREWRITEAOF", fakeDisk{err: persist.ErrNoAOF}, "-" + string(errNoLog)},
		{"LASTSAVE", fakeDisk{}, ":42"},
	} {
		var out protocol.Writer
		args := bytes.Fields([]byte(tc.line))
		handlers[string(args[0])](Handler{tc.disk}, &engine.Call{Call: command.Call{Args: args, Out: &out}})
		if got, _ := out.Bytes(); !strings.HasPrefix(string(got), tc.prefix) {
			t.Errorf("%s: got %q, want prefix %q", tc.line, got, tc.prefix)
		}
	}
}
