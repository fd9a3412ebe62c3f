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

func TestOptionsFollowEachCommandOfAnOlderRelease(t *testing.T) {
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
		if got, want := to.runnableLegacy(strings.ReplaceAll(text, "@", "")), strings.ReplaceAll(text, "@", " --addr h:1"); got != want {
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
		if err := json.Unmarshal(targetWith(t, args...).runnableJSON([]byte(`"cached status"`)), &got); err != nil || got != "cached status"+want {
			t.Errorf("%q: got %s (%v), want options%s", args, got, err, want)
		}
	}
	got := targetWith(t, "-u", "redis://ops:secret@h:1").runnableLine("redis-cli -h h CONFIG REWRITE && cached config diff")
	if got != "redis-cli --user ops --askpass -h h CONFIG REWRITE && cached config diff --addr h:1 --user ops --askpass" {
		t.Error(got)
	}
}

func TestStatusTextIsParsedOnlyIfItListsNoCommands(t *testing.T) {
	for _, doc := range []string{ // @ marks where the options belong
		`{"cluster":"c","notes":["cached drain n1@ is safe; cached split was run"],"commands":[{"args":["drain","n1"]}]}`,
		`{"cluster":"c","notes":["run cached drain n1@"]}`,
	} {
		got := targetWith(t, "--addr", "h:1").runnableJSON([]byte(strings.ReplaceAll(doc, "@", "")))
		if want := strings.ReplaceAll(doc, "@", " --addr h:1"); string(got) != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
