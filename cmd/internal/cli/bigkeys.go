package cli

import (
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/server/activity"
)

func newBigKeysCommand() *cobra.Command {
	var s keySource
	cmd := &cobra.Command{
		Use:   "bigkeys",
		Short: "Show the largest keys",
		Long: `Show the 20 largest keys of a server or of the whole cluster, in all databases. Sizes are for
one replica, before compression. The nodes scan their keys in small steps while they serve clients.`,
		Args: cobra.NoArgs,
	}
	output := addOutput(cmd.Flags(), "table", "json")
	s.addFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		a, err := s.dial()
		if err != nil {
			return err
		}
		defer a.close()
		r, err := s.report(a, cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		return output.print(cmd.OutOrStdout(), bigKeys(r.Largest))
	}
	return cmd
}

type bigKeys []activity.LargeKey

func (l bigKeys) writeTable(out io.Writer, _ style) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "size\ttype\tTTL\tdb\t  key")
	for _, k := range l {
		ttl := "no"
		if k.HasTTL {
			ttl = "yes"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t  \"%s\"\n", size(k.Bytes), k.Type, ttl, k.DB, k.Key)
	}
	return w.Flush()
}
