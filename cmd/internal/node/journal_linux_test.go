package node

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/cachedserver/cached/server/config"
)

func TestOnlyTheJournalGetsPriorities(t *testing.T) {
	for _, tc := range []struct {
		format      string
		inodeOffset uint64
		want        string
	}{{"json", 0, "<7><6><4><3><3><3>"}, {"text", 0, "<7><6><4><3><3><3>"}, {"json", 1, ""}} {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		out, err := os.CreateTemp(t.TempDir(), "")
		check(err)
		var st syscall.Stat_t
		check(syscall.Stat(out.Name(), &st))
		t.Setenv("JOURNAL_STREAM", fmt.Sprintf("%d:%d", st.Dev, st.Ino+tc.inodeOffset))
		cfg := config.New()
		check(cfg.Load([]string{"--loglevel", "debug", "--log-format", tc.format}, nil, nil))
		logger, closeLog, err := newLogger(cfg, Streams{Out: out})
		check(err)
		logger.Debug("a")
		logger.With("level", "ERROR").Info("level=ERROR")
		logger.Warn("two\nlines")
		logger.Error("b")
		closeLog()
		say(out, "two\nlines")
		check(out.Close())
		text, err := os.ReadFile(out.Name())
		check(err)
		if got := strings.Join(regexp.MustCompile(`(?m)^<\d>`).FindAllString(string(text), -1), ""); got != tc.want {
			t.Errorf("%+v: the priorities are %q in:\n%s", tc, got, text)
		}
	}
}
