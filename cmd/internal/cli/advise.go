package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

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
