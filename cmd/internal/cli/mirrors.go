package cli

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/protocol"
)

func newMirrorsCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "mirrors",
		Short: "Show mirrors to other clusters and their lag",
		Long: `Show the key prefixes that this cluster replicates to other clusters (see cached connect). For
each mirror, show the lag and the number of changes that are pending, sent, lost and dropped.
A change is "lost" if the target cluster kept a newer write to the same key. A change is
"dropped" if the target rejected it permanently. If a mirror is stalled or is retrying keys,
the output includes the reason.`,
		Args: cobra.NoArgs,
	}
	output := addOutput(cmd.Flags(), "table", "json")
	t.addFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		list, err := t.mirrors()
		if err != nil {
			return err
		}
		for _, m := range list {
			if m.Warning != "" && output.value != "json" {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: mirror %s: %s\n", m.Name, m.Warning)
			}
		}
		return output.print(cmd.OutOrStdout(), list)
	}
	return cmd
}

type mirror struct {
	Name      string   `json:"mirror"`
	Addresses string   `json:"addresses"`
	Prefixes  []string `json:"prefixes"`
	Lag       float64  `json:"lag_seconds"`
	ToSend    int64    `json:"to_send"`
	Sent      int64    `json:"sent"`
	Lost      int64    `json:"lost"`
	Dropped   int64    `json:"dropped"`
	Fault     string   `json:"fault,omitempty"`
	Refused   int64    `json:"refused"`
	Refusal   string   `json:"refusal,omitempty"`
	Warning   string   `json:"warning,omitempty"`
	Mode      string   `json:"mode"`
}

type mirrors []mirror

func (t *target) mirrors() (mirrors, error) {
	a, err := t.dial()
	if err != nil {
		return nil, err
	}
	defer a.close()
	return listMirrors(a.ask)
}

func listMirrors(ask retention.Ask) (mirrors, error) {
	r, err := ask("MIRROR", "LIST")
	if err != nil {
		return nil, err
	}
	list := mirrors{}
	for _, row := range r.Elems {
		list = append(list, readMirror(row))
	}
	return list, nil
}

func readMirror(row protocol.Reply) mirror {
	v := map[string]protocol.Reply{}
	for i := 0; i+1 < len(row.Elems); i += 2 {
		v[string(row.Elems[i].Str)] = row.Elems[i+1]
	}
	m := mirror{
		Name: string(v["name"].Str), Addresses: string(v["addresses"].Str), Prefixes: []string{}, Mode: string(v["mode"].Str),
		Lag:    (time.Duration(v["lag-ms"].Int) * time.Millisecond).Seconds(),
		ToSend: v["to-send"].Int, Sent: v["sent"].Int, Lost: v["lost"].Int, Dropped: v["dropped"].Int, Fault: string(v["fault"].Str),
		Refused: v["refused"].Int, Refusal: string(v["refusal"].Str), Warning: string(v["warning"].Str),
	}
	for _, prefix := range v["prefixes"].Elems {
		m.Prefixes = append(m.Prefixes, string(prefix.Str))
	}
	return m
}

func (l mirrors) writeTable(out io.Writer, _ style) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "mirror\tlag\tto send\tsent\tlost\tdropped\t  prefixes and address")
	for _, m := range l {
		fmt.Fprintf(w, "%s\t%.1f s\t%d\t%d\t%d\t%d\t  %q to %s\n", m.Name, m.Lag, m.ToSend, m.Sent, m.Lost, m.Dropped, m.Prefixes, m.Addresses)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, m := range l {
		if m.Fault != "" {
			fmt.Fprintf(out, "%s is stalled: %s\n", m.Name, strings.ToValidUTF8(m.Fault, "?"))
		}
		if m.Refused > 0 {
			fmt.Fprintf(out, "%s is retrying %d keys that the target refused: %s\n", m.Name, m.Refused, strings.ToValidUTF8(m.Refusal, "?"))
		}
	}
	return nil
}
