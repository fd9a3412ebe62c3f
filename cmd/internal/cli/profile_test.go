package cli

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/port"
)

// statusTarget returns the target of cached status with these flags.
func statusTarget(flags string) (*target, error) {
	cmd, _, _ := newRootCommand().Find([]string{"status"})
	if err := cmd.ParseFlags(strings.Fields(flags)); err != nil {
		return nil, err
	}
	return targetOf(cmd), resolveTarget(cmd, nil)
}

func TestFlagsOverrideProfile(t *testing.T) {
	t.Chdir(t.TempDir())
	if exit, _, stderr := tool("init", "prod", "--hosts", "127.0.0.2", "--port", "7000", "--evict", "all"); exit != 0 {
		t.Fatal(stderr)
	}
	t.Setenv("CACHED_PROFILE", "prod")
	if to, err := statusTarget("--user backup"); err != nil || to.loginOptions() != " --profile prod --user backup" {
		t.Errorf("suggested commands get %q, %v", to.loginOptions(), err)
	}
	for flags, want := range map[string]string{
		"":                                 "127.0.0.2:7000 true prod/ca.crt operator prod/passwords/operator",
		"--profile prod/profile.json -p 1": "127.0.0.2:1 true prod/ca.crt operator prod/passwords/operator",
		"--addr 127.0.0.3 --user backup":   "127.0.0.3:7000 true prod/ca.crt backup prod/passwords/backup",
		"--user ann --cacert other":        "127.0.0.2:7000 true other ann",
		"--tls=false -u redis://app:x@127.0.0.3:1": "127.0.0.3:1 false prod/ca.crt app",
		"--profile=": "127.0.0.1:6379 false",
	} {
		to, err := statusTarget(flags)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.TrimSpace(fmt.Sprintln(to.addr, to.usesTLS(), to.authority, to.username(), to.passwordFile)); got != want {
			t.Errorf("%q: got %s, want %s", flags, got, want)
		}
	}
}

func TestProfileIsValidatedAndSkipsUnreachableNodes(t *testing.T) {
	t.Chdir(t.TempDir())
	l, err := net.Listen("tcp", port.Addr(t))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for text, want := range map[string]string{
		fmt.Sprintf(`{"addrs": [%q, %q, %q]}`, port.Addr(t), port.Addr(t), l.Addr()): l.Addr().String(),

		`{"ssl": true}`:      `unknown field "ssl"`,
		`{}`:                 "at least one",
		`{"addrs": ["a/b"]}`: "invalid address",
	} {
		if err := os.WriteFile("p", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if to, err := statusTarget("--profile p"); !strings.Contains(fmt.Sprint(to.addr, err), want) {
			t.Errorf("%s: got %s and %v, want %s", text, to.addr, err, want)
		}
	}
}

func TestListFlagsAcceptSpacesAndNewlines(t *testing.T) {
	lists := 0
	forAll(newRootCommand(), func(cmd *cobra.Command) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			list, ok := f.Value.(pflag.SliceValue)
			if !ok {
				return
			}
			lists++
			f.Value.Set("\ufeffa\r\nb c,\td,\n")
			f.Value.Set(`"e,f"`)
			if got := list.GetSlice(); !slices.Equal(got, []string{"a", "b", "c", "d", "e,f"}) {
				t.Errorf("%s --%s: %q", cmd.CommandPath(), f.Name, got)
			}
		})
	})
	if lists == 0 {
		t.Error("found no list flag")
	}
}

func TestHostNeverAbbreviatesAnotherHost(t *testing.T) {
	nodes := []cluster.NodeStatus{{ID: "10.0.0.12", Host: "10.0.0.12"}, {ID: "cache12.example", Host: "cache12.example"}, {ID: "n3f42"}}
	for name, want := range map[string]bool{"10.0.0.1": false, "cache1": false, "10.0.0.12": true, "cache12": true, "n3f4": true} {
		if _, err := find(nodes, name); (err == nil) != want {
			t.Errorf("find(%s): %v", name, err)
		}
	}
}
