package cli

import (
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/activity"
)

func newHotKeysCommand() *cobra.Command {
	var s keySource
	var count int
	cmd := &cobra.Command{
		Use:   "hotkeys",
		Short: "Show the most frequently accessed keys",
		Long: `Show the most frequently accessed keys of a server or of the whole cluster. Each row shows a
key's accesses per second, share of all accesses, percentage of writes and database. Rates are
estimated from a sample of requests. They cover the last few seconds for a key with many samples,
and about the last minute for other keys.`,
		Args: cobra.NoArgs,
	}
	cmd.Flags().IntVar(&count, "count", 16, "`number` of keys, at most 512")
	output := addOutput(cmd.Flags(), "table", "json")
	s.addFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if count < 1 {
			return usageError("--count must be at least 1")
		}
		list, err := s.hotKeys(count, cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		return output.print(cmd.OutOrStdout(), list)
	}
	return cmd
}

type hotKey struct {
	Key       string  `json:"key"`
	PerSecond float64 `json:"per_second"` // estimated, at most
	Error     float64 `json:"error"`      // and so many fewer at least
	Share     float64 `json:"share_percent"`
	Writes    float64 `json:"writes_percent"`
	DB        *int    `json:"db,omitempty"` // nil if the node does not report it
}

type hotKeys []hotKey

func (s *keySource) hotKeys(count int, stderr io.Writer) (hotKeys, error) {
	a, err := s.dial()
	if err != nil {
		return nil, err
	}
	defer a.close()
	r, err := s.report(a, stderr, "HOT", strconv.Itoa(count))
	if errors.Is(err, errNoKeyReport) {
		fmt.Fprintf(stderr, "Asking only %s: cluster-wide %v.\n", a.addr, err)
		return a.hotKeys(count)
	}
	if err != nil {
		return nil, err
	}
	round := func(v float64) float64 { return math.Round(10*v) / 10 }
	list := hotKeys{}
	for _, k := range r.HotKeys {
		list = append(list, hotKey{k.Key, round(k.PerSecond), round(k.Error), round(100 * k.Share), round(100 * k.Writes), &k.DB})
	}
	return list, nil
}

// hotKeys returns the hot keys of one node, which may run any release.
func (a *asked) hotKeys(count int) (hotKeys, error) {
	r, err := a.ask("HOTKEYS", "COUNT", strconv.Itoa(count))
	if err != nil {
		return nil, err
	}
	list := hotKeys{}
	for _, row := range r.Elems {
		if len(row.Elems) < 5 {
			return nil, fmt.Errorf("unexpected HOTKEYS reply: %s", protocol.Format(r))
		}
		var v [5]float64
		for i := 1; i < len(v); i++ {
			v[i], _ = strconv.ParseFloat(string(row.Elems[i].Str), 64)
		}
		list = append(list, hotKey{activity.Text(string(row.Elems[0].Str)), v[1], v[2], v[3], v[4], nil})
	}
	return list, nil
}

func (l hotKeys) writeTable(out io.Writer, _ style) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "per second\tmax overcount\tshare %\twrites %\tdb\t  key")
	for _, k := range l {
		db := "-"
		if k.DB != nil {
			db = strconv.Itoa(*k.DB)
		}
		fmt.Fprintf(w, "%.1f\t%.1f\t%.1f\t%.1f\t%s\t  \"%s\"\n", k.PerSecond, k.Error, k.Share, k.Writes, db, k.Key)
	}
	return w.Flush()
}
