package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/server/activity"
)

var eventKinds = []string{
	activity.KindFailover, activity.KindSetting, activity.KindDeletion, activity.KindRefusal,
	activity.KindLatency, activity.KindMirror, activity.KindNode, activity.KindEviction,
}

func newEventsCommand() *cobra.Command {
	var t target
	var since time.Duration
	var kind string
	cmd := &cobra.Command{
		Use:   "events",
		Short: "Show what has happened to the cluster and its data",
		Long: `Show the timeline of a node or its whole cluster, oldest first: failovers, changes of settings,
bulk deletions and restores, recoveries, pauses, periods of refused writes, latency spikes and
stalled mirrors. An event that a client caused names its user and address. Times are in UTC.`,
		Example: `  cached events --since 1h
  cached events --kind deletion`,
		Args: cobra.NoArgs,
	}
	f := cmd.Flags()
	f.DurationVar(&since, "since", 0, "show only the events of this last `duration`, such as 30m")
	f.StringVar(&kind, "kind", "", "show only the events of this `kind`: "+strings.Join(eventKinds, ", "))
	output := addOutput(f, "table", "json")
	t.addFlags(f)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if kind != "" && !slices.Contains(eventKinds, kind) {
			return usageError(fmt.Sprintf("unknown --kind %q; the kinds are %s", kind, strings.Join(eventKinds, ", ")))
		}
		if since < 0 {
			return usageError("--since must not be negative")
		}
		a, err := t.dial()
		if err != nil {
			return err
		}
		defer a.close()
		var events timeline
		if err := a.view(&events, "NODE", "EVENTS"); err != nil {
			return err
		}
		events = slices.DeleteFunc(events, func(e activity.Event) bool {
			return kind != "" && e.Kind != kind || since > 0 && time.Since(time.UnixMilli(e.Until)) > since
		})
		slices.Reverse(events)
		return output.print(cmd.OutOrStdout(), events)
	}
	return cmd
}

type timeline []activity.Event

func (events timeline) writeTable(out io.Writer, look style) error {
	if len(events) == 0 {
		_, err := fmt.Fprintln(out, "No events.")
		return err
	}
	w := table(out)
	fmt.Fprintln(w, "TIME (UTC)\tKIND\tREPORTED BY\tEVENT")
	for _, e := range events {
		text := e.Text
		if e.Detail != "" {
			text += ": " + e.Detail
		}
		if e.Client != "" {
			text += fmt.Sprintf("; user %s from %s", e.User, e.Client)
		}
		if text = activity.Text(text); e.Problem {
			text = look.paint(yellow, text)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", time.UnixMilli(e.Time).UTC().Format(time.DateTime), activity.Text(e.Kind), orDash(e.Nodes), text)
	}
	return w.Flush()
}
