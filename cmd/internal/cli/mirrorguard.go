package cli

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/internal/retention"
)

// mirrorGuard asks before a tool loads keys that the cluster mirrors. A loaded key counts as a new
// write, so it wins over every earlier write and deletion in the other region.
type mirrorGuard struct {
	yes      bool
	mirrors  mirrors  // that send values and are not known to be affected
	affected []string // descriptions of the mirrors that would send loaded keys
}

func (g *mirrorGuard) addFlags(f *pflag.FlagSet) {
	f.BoolVar(&g.yes, "yes", false, "skip the confirmation prompt for mirrored keys")
}

// load reads the server's mirrors. It starts with INFO, which Redis also accepts and which more users may run.
func (g *mirrorGuard) load(ask retention.Ask) error {
	info, err := ask("INFO", "mirrors")
	if err != nil && errcode.Reply(err) == "" {
		return err
	}
	if !bytes.Contains(info.Str, []byte("mirror0:")) {
		return nil
	}

	list, err := listMirrors(ask)
	if errcode.Is(err, "NOPERM") {
		g.affected = []string{"a mirror whose prefixes this user may not list"}
		return nil
	}
	g.mirrors = slices.DeleteFunc(list, func(m mirror) bool { return m.Mode == modeInvalidate })
	return err
}

// see notes a key that the tool will load.
func (g *mirrorGuard) see(key []byte) {
	g.affect(func(prefix string) bool { return bytes.HasPrefix(key, []byte(prefix)) })
}

// assumeAll replaces see for a tool that cannot know its keys in advance.
func (g *mirrorGuard) assumeAll() { g.affect(func(string) bool { return true }) }

func (g *mirrorGuard) affect(matches func(prefix string) bool) {
	g.mirrors = slices.DeleteFunc(g.mirrors, func(m mirror) bool {
		found := slices.ContainsFunc(m.Prefixes, matches)
		if found {
			g.affected = append(g.affected, fmt.Sprintf("mirror %s %q", m.Name, m.Prefixes))
		}
		return found
	})
}

// confirm warns and asks for word if a mirror is affected. If standard input carries the data, only --yes confirms.
func (g *mirrorGuard) confirm(std streams, word string, inputIsData bool) error {
	if len(g.affected) == 0 {
		return nil
	}

	fmt.Fprintf(std.err, "warning: the loaded keys can reach another region through %s.\n"+
		"They count as new writes there, so they replace newer values and bring back deleted keys, such as ended sessions.\n", strings.Join(g.affected, " and "))
	if inputIsData {
		std.in = strings.NewReader("")
	}
	std.out = std.err // standard output may be JSON
	if err := (&change{std: std, yes: g.yes}).confirm(word); err != nil {
		return fmt.Errorf("%w; to skip the confirmation, add --yes", err)
	}
	return nil
}
