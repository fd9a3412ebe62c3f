package cli

import (
	"fmt"
	"io"
	"math"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/advice"
)

func newAdviseCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "advise",
		Short: "Predict the hit ratio with more or less memory, or another policy",
		Long: `Predict the hit ratio from a quarter to four times the current maxmemory, for the adaptive, LRU,
LFU and FIFO policies. The output also shows why reads miss, and recommends changes. This
command changes nothing.

The predictions come from a simulation of the recent traffic. Any node reports on the whole
cluster. If the simulation has too little data or does not match the measured hit ratio, the
output gives that reason instead of a prediction.`,
		Example: `  cached advise
  cached advise --json | jq .curves`,
		Args: cobra.NoArgs,
	}
	output := addOutput(cmd.Flags(), "table", "json")
	asJSON := cmd.Flags().Bool("json", false, "same as --output json")
	cmd.MarkFlagsMutuallyExclusive("json", "output")
	t.addFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		a, err := t.dial()
		if err != nil {
			return err
		}
		defer a.close()
		var r adviceReport
		if err := a.view(&r, "NODE", "ADVICE"); err != nil {
			return err
		}
		if s, err := a.status(); err == nil { // a standalone node has none
			r.adviseOnSplit(s.Cache)
		}
		r.Note = t.runnable(r.Note)
		for i := range r.Advice {
			r.Advice[i].Command = t.runnableLine(r.Advice[i].Command)
		}
		if *asJSON {
			output.value = "json"
		}
		return output.print(cmd.OutOrStdout(), &r)
	}
	return cmd
}

// sizeHint returns the advice for a cache that is clearly too small. It returns "" for any other
// cache, and if the node gives no advice.
func (a *asked) sizeHint() string {
	var r advice.Report
	if a.view(&r, "NODE", "ADVICE") != nil || !r.TooSmall || len(r.Advice) == 0 {
		return ""
	}
	return "the cache is too small for its traffic. " + r.Advice[0].Text
}

type adviceReport struct{ advice.Report }

// adviseOnSplit adds the gain and the cost of splitting a cache that evicts keys. cache may be nil.
func (r *adviceReport) adviseOnSplit(cache *cluster.CacheStatus) {
	curve := r.Curve(r.Policy)
	if cache == nil || cache.Split == nil || cache.Split.Capacity == nil || cache.Capacity == 0 || curve == nil || r.Misses == nil || r.Misses.Evicted == 0 {
		return
	}
	gain := float64(cache.Split.Capacity.Bytes) / float64(cache.Capacity)
	if gain <= 1 {
		return
	}

	// The curve has a point at each doubling of maxmemory, of which the cache has only a part.
	doublings := min(math.Log2(r.ExemptShare+gain*(1-r.ExemptShare)), advice.Quadruple-advice.Current)
	i := min(advice.Current+int(doublings), advice.Double)
	low, high := curve.Points[i].HitRatio, curve.Points[i+1].HitRatio
	predicted := low + (high-low)*(doublings-float64(i-advice.Current))

	var slower float64
	if rates := cache.Split.Rates; rates.Commands > 0 {
		slower = rates.Spanning / rates.Commands
	}
	r.Advice = append(r.Advice, advice.Advice{Command: "cached split", Text: fmt.Sprintf(
		"A split would let these nodes cache %.1f times the keys, for a hit ratio of about %.1f %% instead of %.1f %%. %.1f %% of the cache's recent commands would get slower.",
		gain, 100*predicted, 100*curve.Points[advice.Current].HitRatio, 100*slower)})
}

func (r *adviceReport) writeTable(w io.Writer, look style) error {
	fmt.Fprintf(w, "prediction  %s\n", r.State)
	if s := r.Shrink; s != nil {
		fmt.Fprintf(w, "observed    %s for the hit ratios, %s for advice to use less memory\n", advice.Period(r.PeriodSeconds), advice.Period(s.ObservedSeconds))
	}
	if r.Reads > 0 {
		fmt.Fprintf(w, "hit ratio   %.1f %% of the last %d reads, with %s and %s\n", 100*r.HitRatio, r.Reads, advice.Size(r.MaxMemory), r.Policy)
	}
	if m := r.Misses; m != nil {
		fmt.Fprintf(w, "misses      %.0f %% evicted, %.0f %% expired, %.0f %% invalidated, %.0f %% never stored\n", 100*m.Evicted, 100*m.Expired, 100*m.Invalidated, 100*m.NeverStored)
		fmt.Fprintln(w, "            More memory helps only with evicted keys.")
	}
	if r.Note != "" {
		fmt.Fprintf(w, "\n%s\n", r.Note)
	}
	if len(r.Curves) > 0 {
		fmt.Fprintln(w)
		r.writeChart(w)
		r.writePoints(w, look)
	}
	for _, a := range r.Advice {
		fmt.Fprintf(w, "\n%s\n", a.Text)
		if a.Command != "" {
			fmt.Fprintf(w, "  %s\n", look.paint(bold, a.Command))
		}
	}
	return nil
}
