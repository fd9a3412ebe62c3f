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
	got := targetWith(t, "-u", "redis://ops:secret@h:1").runnableLine("cached config set maxmemory 1gb && cached config diff")
	if got != "cached config set maxmemory 1gb --addr h:1 --user ops --askpass && cached config diff --addr h:1 --user ops --askpass" {
		t.Error(got)
	}
}

func TestOnlyTheCommandsThatAStatusListsGetOptions(t *testing.T) {
	const doc = `{"cluster":"c","notes":["cached drain n1@ is safe; cached split was run"],"commands":[{"args":["drain","n1"]}]}` // @ marks where the options belong
	got := targetWith(t, "--addr", "h:1").runnableJSON([]byte(strings.ReplaceAll(doc, "@", "")))
	if want := strings.ReplaceAll(doc, "@", " --addr h:1"); string(got) != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
