package cli

import (
	"fmt"
	"io"
	"text/tabwriter"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/server/activity"
)

func newBigKeysCommand() *cobra.Command {
	var s keySource
	cmd := &cobra.Command{
		Use:   "bigkeys",
		Short: "Show the largest keys",
		Long: `Show the 20 largest keys of a server or of the whole cluster, in all databases. Sizes are for
one replica, before compression. The length is the number of elements, or the bytes of a string.
The nodes scan their keys in small steps while they serve clients.`,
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

// maxKeyColumn keeps one long key from widening every row.
const maxKeyColumn = 60

type bigKeys []activity.LargeKey

func (l bigKeys) writeTable(out io.Writer, _ style) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	width := len("key")
	for _, k := range l {
		width = max(width, min(utf8.RuneCountInString(k.Key)+2, maxKeyColumn))
	}
	fmt.Fprintf(w, "size\ttype\tTTL\tdb\t  %-*s  length\n", width, "key")
	for _, k := range l {
		ttl := "no"
		if k.HasTTL {
			ttl = "yes"
		}
		length := "-"
		if k.Length != nil {
			length = fmt.Sprint(*k.Length)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t  %-*s  %6s\n", size(k.Bytes), k.Type, ttl, k.DB, width, `"`+k.Key+`"`, length)
	}
	return w.Flush()
}
