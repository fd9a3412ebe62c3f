package cli

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/activity"
)

func newPrefixesCommand() *cobra.Command {
	var s keySource
	cmd := &cobra.Command{
		Use:   "prefixes",
		Short: "Show memory use, quota and hit ratio by key prefix",
		Long: `Show statistics by key prefix for a server or for the whole cluster: keys, bytes, hit ratio,
evictions, expirations, keys without a TTL, and the share of keys that were written but never read.
Up to 32 prefixes are detected in each database. A prefix defined with PREFIX SET has one row for all
databases, which also shows its quota and the writes that it has refused. Each key counts in one row.
If a database has a rule, a second table shows the totals by database. To find the largest keys, run
cached bigkeys.`,
		Args: cobra.NoArgs,
	}
	output := addOutput(cmd.Flags(), "table", "json")
	s.addFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		list, databases, err := s.prefixes(cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		err = output.print(cmd.OutOrStdout(), list)
		if err != nil || output.json() || !slices.ContainsFunc(databases, func(d activity.DatabaseStats) bool { return d.Policy != "" }) {
			return err
		}
		return writeDatabaseTotals(cmd.OutOrStdout(), databases)
	}
	return cmd
}

type prefix struct {
	Name    string  `json:"prefix"`
	DB      int     `json:"db"` // activity.AllDatabases for a rule
	Keys    int64   `json:"keys"`
	Bytes   int64   `json:"bytes"`
	Quota   int64   `json:"quota"` // 0: none
	Found   float64 `json:"hit_ratio"`
	Evicted int64   `json:"evicted"`
	Refused int64   `json:"refused"`
	Policy  string  `json:"policy"` // "": the server's

	Rule      bool     `json:"rule"` // defined with PREFIX SET
	HasReads  bool     `json:"has_reads"`
	NoTTL     *int64   `json:"keys_without_ttl,omitempty"`
	NeverRead *float64 `json:"never_read_ratio,omitempty"`
	Expired   *int64   `json:"expired,omitempty"` // nil if removals are not counted by prefix
}

type prefixes []prefix

func (s *keySource) prefixes(stderr io.Writer) (prefixes, []activity.DatabaseStats, error) {
	a, err := s.dial()
	if err != nil {
		return nil, nil, err
	}
	defer a.close()
	r, err := s.report(a, stderr)
	if errors.Is(err, errNoKeyReport) {
		fmt.Fprintf(stderr, "Showing only prefixes with a rule, on %s: full %v.\n", a.addr, err)
		list, err := a.prefixRules()
		return list, nil, err
	}
	if err != nil {
		return nil, nil, err
	}
	list := prefixes{}
	for _, p := range r.Prefixes {
		found, hasReads := p.HitRatio()
		neverRead := p.NeverReadRatio()
		list = append(list, prefix{
			Name: p.Prefix, DB: p.DB, Keys: p.Keys, Bytes: p.Bytes, Quota: p.Quota, Found: found, Evicted: p.Evicted, Refused: p.Refused,
			Policy: p.Policy, Rule: p.Rule, HasReads: hasReads, NoTTL: &p.NoTTL, NeverRead: &neverRead,
		})
		if r.Databases == nil { // the nodes do not tell databases apart
			list[len(list)-1].DB = activity.AllDatabases
		}
		if r.CountsRemovals {
			list[len(list)-1].Expired = &p.Expired
		}
	}
	return list, r.Databases, nil
}

// prefixRules returns the prefixes with a rule on one node, which may run any release.
func (a *asked) prefixRules() (prefixes, error) {
	r, err := a.ask("INFO", "prefixes")
	if err != nil {
		return nil, err
	}
	list := prefixes{}
	for line := range strings.Lines(string(r.Str)) {
		if _, figures, ok := strings.Cut(strings.TrimSpace(line), ":name="); ok {
			p := readPrefix(figures)
			if _, isDatabase := retention.RuleDatabase(p.Name); !isDatabase {
				list = append(list, p)
			}
		}
	}
	return list, nil
}

// readPrefix reads what INFO says of a prefix, its name first.
func readPrefix(text string) prefix {
	name, figures, _ := strings.Cut(text, ",")
	name, _ = url.QueryUnescape(name)
	v := map[string]string{}
	for f := range strings.SplitSeq(figures, ",") {
		key, value, _ := strings.Cut(f, "=")
		v[key] = value
	}
	number := func(name string) int64 { n, _ := strconv.ParseInt(v[name], 10, 64); return n }
	found, _ := strconv.ParseFloat(v["hit_ratio"], 64)
	return prefix{
		Name: activity.Text(name), DB: activity.AllDatabases, Keys: number("keys"), Bytes: number("bytes"), Quota: number("quota"), Found: found,
		Evicted: number("evicted"), Refused: number("refused"), Policy: v["policy"], Rule: true, HasReads: number("hits")+number("misses") > 0,
	}
}

func (l prefixes) writeTable(out io.Writer, _ style) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "keys\tbytes\tquota\tused %\thit %\tevicted\trefused\tpolicy\tprefix\tno TTL\tnever read %\texpired\tdb\t")
	for _, p := range l {
		fmt.Fprintln(w, strings.Join(p.cells(), "\t")+"\t")
	}
	return w.Flush()
}

func (p *prefix) cells() []string {
	known := func(ok bool, format string, v any) string {
		if !ok {
			return "-"
		}
		return fmt.Sprintf(format, v)
	}
	name := `"` + p.Name + `"`
	if p.Name == "" && !p.Rule {
		name = "(others)"
	}
	cells := []string{
		fmt.Sprint(p.Keys), fmt.Sprint(p.Bytes), known(p.Quota > 0, "%d", p.Quota), known(p.Quota > 0, "%.1f", 100*float64(p.Bytes)/float64(p.Quota)),
		known(p.Rule || p.HasReads, "%.1f", 100*p.Found), known(p.Rule || p.Expired != nil, "%d", p.Evicted), known(p.Rule, "%d", p.Refused), orDash(p.Policy), name,
	}
	if p.NoTTL != nil {
		cells = append(cells, fmt.Sprint(*p.NoTTL), known(p.Keys > 0, "%.1f", *p.NeverRead*100), "-")
	}
	if p.Expired != nil {
		cells[len(cells)-1] = fmt.Sprint(*p.Expired)
	}
	if p.NoTTL != nil {
		cells = append(cells, strconv.Itoa(p.DB))
		if p.DB == activity.AllDatabases {
			cells[len(cells)-1] = "all"
		}
	}
	return cells
}

func writeDatabaseTotals(out io.Writer, list []activity.DatabaseStats) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "\nkeys\tbytes\tquota\tused %\thit %\tevicted\trefused\tpolicy\tdatabase\t")
	for _, d := range list {
		p := prefix{Keys: d.Keys, Bytes: d.Bytes, Quota: d.Quota, Found: float64(d.Hits) / float64(max(d.Hits+d.Misses, 1)),
			Evicted: d.Evicted, Refused: d.Refused, Policy: d.Policy, Rule: true}
		cells := p.cells()
		if cells[len(cells)-1] = strconv.Itoa(d.DB); d.Hits+d.Misses == 0 {
			cells[4] = "-" // the hit ratio
		}
		fmt.Fprintln(w, strings.Join(cells, "\t")+"\t")
	}
	return w.Flush()
}
