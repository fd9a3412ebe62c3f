package cli

import (
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/server/activity"
)

func newPrefixesCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "prefixes",
		Short: "Show memory use, quota and hit ratio by key prefix",
		Long: `Show statistics for each prefix defined with PREFIX SET: key count, bytes, quota usage, hit
ratio, evictions, and writes refused for lack of memory.`,
		Args: cobra.NoArgs,
	}
	output := addOutput(cmd.Flags(), "table", "json")
	t.addFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		list, err := t.prefixes()
		if err != nil {
			return err
		}
		return output.print(cmd.OutOrStdout(), list)
	}
	return cmd
}

type prefix struct {
	Name    string  `json:"prefix"`
	Keys    int64   `json:"keys"`
	Bytes   int64   `json:"bytes"`
	Quota   int64   `json:"quota"` // 0: none
	Found   float64 `json:"hit_ratio"`
	Evicted int64   `json:"evicted"`
	Refused int64   `json:"refused"`
	Policy  string  `json:"policy"` // "": the server's
}

type prefixes []prefix

func (t *target) prefixes() (prefixes, error) {
	a, err := t.dial()
	if err != nil {
		return nil, err
	}
	defer a.close()
	r, err := a.ask("INFO", "prefixes")
	if err != nil {
		return nil, err
	}
	list := prefixes{}
	for line := range strings.Lines(string(r.Str)) {
		if _, figures, ok := strings.Cut(strings.TrimSpace(line), ":name="); ok {
			list = append(list, readPrefix(figures))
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
	return prefix{activity.Text(name), number("keys"), number("bytes"), number("quota"), found, number("evicted"), number("refused"), v["policy"]}
}

func (l prefixes) writeTable(out io.Writer, _ style) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "keys\tbytes\tquota\tused %\thit %\tevicted\trefused\tpolicy\t  prefix")
	for _, p := range l {
		quota, used := "-", "-"
		if p.Quota > 0 {
			quota, used = fmt.Sprint(p.Quota), fmt.Sprintf("%.1f", 100*float64(p.Bytes)/float64(p.Quota))
		}
		fmt.Fprintf(w, "%d\t%d\t%s\t%s\t%.1f\t%d\t%d\t%s\t  \"%s\"\n", p.Keys, p.Bytes, quota, used, 100*p.Found, p.Evicted, p.Refused, orDash(p.Policy), p.Name)
	}
	return w.Flush()
}
