package cli

import (
	"encoding/json"
	"strings"
	"testing"
)

func targetWith(t *testing.T, args ...string) *target {
	t.Helper()
	cmd, _, _ := newRootCommand().Find([]string{"status"})
	if err := cmd.ParseFlags(args); err != nil {
		t.Fatal(err)
	}
	if err := resolveTarget(cmd, nil); err != nil {
		t.Fatal(err)
	}
	return targetOf(cmd)
}

func TestOptionsFollowEachSuggestedCommand(t *testing.T) {
	to := targetWith(t, "--addr", "h:1")
	for _, text := range []string{ // @ marks where the options belong
		"run cached remove n1@. To use it again, run cached drain --undo n1@",
		"run cached remove NODE --dead@ for each node",
		"run cached recover --lost n1,n2@; then `cached status --watch@`",
		"the output of cached backup, run cached restore PATH --missing --keys-only@",
		"run cached backup before the restart",
		"cached prepare-stop is in effect. Run cached prepare-stop --undo@",
		"cached config set maxmemory 1gb --node '[::1]:2'@ && cached config set maxmemory 50%@",
		"run cached status on another node",
		`cached import-rdb "a b" --addr HOST:1`,
		"not a cached node (see cached secret --new, cached migrate or cached check-config)",
	} {
		if got, want := to.runnable(strings.ReplaceAll(text, "@", "")), strings.ReplaceAll(text, "@", " --addr h:1"); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestSuggestedCommandsAreQuotedAndHidePasswords(t *testing.T) {
	for want, args := range map[string][]string{
		"":                     nil,
		" --addr :7 --askpass": {"-p", "7", "-a", "secret"},
		" --addr '[::1]:7' --tls --user ops --askpass":               {"-u", "rediss://ops:secret@[::1]:7"},
		` --tls --cacert 'a'\''s "$ca"' --cert c --key k --insecure`: {"--tls", "--cacert", `a's "$ca"`, "--cert", "c", "--key", "k", "--insecure"},
		" --password-file hints.go":                                  {"--password-file", "hints.go"},
	} {
		var got string
		if err := json.Unmarshal(targetWith(t, args...).runnableJSON([]byte(`"cached split"`)), &got); err != nil || got != "cached split"+want {
			t.Errorf("%q: got %s (%v), want options%s", args, got, err, want)
		}
	}
	source := targetWith(t, "-u", "rediss://ops:secret@h")
	source.side = "from"
	if got := source.runnable("redis-cli -h h -p 1 CONFIG REWRITE"); got != "redis-cli --tls --user ops --askpass -h h -p 1 CONFIG REWRITE" {
		t.Error(got)
	}
}
