package replication

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/replicate"
)

func TestUnsupportedCommandIsNamedOnce(t *testing.T) {
	f := &Follower{o: Options{Config: config.New()}}
	for _, cause := range []error{errors.New("ERR syntax error"), fmt.Errorf("%w: HSETEX", replicate.ErrUnread)} {
		err := f.skipUnsupported([][]byte{[]byte("HSETEX")}, cause)
		if !errors.Is(err, replicate.ErrUnread) || strings.Count(err.Error(), "HSETEX") != 1 {
			t.Errorf("cause %q: got %v", cause, err)
		}
	}
}

func TestReplayErrorsDoNotMentionMaster(t *testing.T) {
	for _, aof := range []string{"NOSUCH a\r\n", "SELECT x\r\n", "SELECT 9\r\nSET a 1\r\n", "SET a x\r\nINCR a\r\n"} {
		f, _ := newFollower(t, nil)
		var log strings.Builder
		f.o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		_, err := f.Replay(strings.NewReader(aof))
		if text := fmt.Sprint(err, log.String()); err == nil || strings.Contains(text, "master") || strings.Contains(text, "REPLICAOF") {
			t.Errorf("%q: got %s", aof, text)
		}
	}
}
