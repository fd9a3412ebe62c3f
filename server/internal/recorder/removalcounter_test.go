package recorder

import (
	"bytes"
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
)

func TestRemovalCounterCountsOnlyConfirmedRemovals(t *testing.T) {
	table, err := command.NewTable(command.Data())
	if err != nil {
		t.Fatal(err)
	}

	// A semicolon separates the commands of a transaction.
	type exchange struct{ request, reply string }
	for name, tc := range map[string]struct {
		exchanges []exchange
		want      Removals
	}{
		"existing keys":          {[]exchange{{"UNLINK a b c", ":2\r\n"}, {"DEL d", ":1\r\n"}}, Removals{Removed: 3}},
		"missing keys":           {[]exchange{{"DEL a b", ":0\r\n"}, {"GETDEL c", "$-1\r\n"}}, Removals{}},
		"a value like a reply":   {[]exchange{{"DEL a b", ":0\r\n"}, {"GETDEL c", "$4\r\n\r\n:9\r\n"}}, Removals{Removed: 1}},
		"a lock":                 {[]exchange{{"SET a 1 NX", "+OK\r\n"}, {"DEL a", ":1\r\n"}}, Removals{}},
		"a cleanup with a write": {[]exchange{{"INCR runs", ":7\r\n"}, {"DEL a b c", ":3\r\n"}}, Removals{Removed: 2}},
		"a short TTL":            {[]exchange{{"PEXPIRE a 1", ":1\r\n"}}, Removals{Removed: 1, ByTTL: true}},
		"a long TTL":             {[]exchange{{"EXPIRE a 60", ":1\r\n"}}, Removals{}},
		"a restore":              {[]exchange{{"RESTORE a 0 x REPLACE", "+OK\r\n"}}, Removals{Replaced: 1}},
		"a transaction":          {[]exchange{{"DEL a b; LLEN c", "*2\r\n:2\r\n:50\r\n"}}, Removals{Removed: 2}},
		"an aborted transaction": {[]exchange{{"DEL a; DEL b", "*-1\r\n"}}, Removals{}},
	} {
		t.Run(name, func(t *testing.T) {
			var counter RemovalCounter
			for _, x := range tc.exchanges {
				var calls []request.Call
				for text := range strings.SplitSeq(x.request, ";") {
					args := bytes.Fields([]byte(text))
					cmd, err := table.Resolve(args)
					if err != nil {
						t.Fatal(err)
					}
					calls = append(calls, request.Call{Cmd: cmd, Args: args})
				}
				answered := calls[0].Cmd
				if len(calls) > 1 {
					answered = &command.Command{Name: "EXEC"}
				}

				var out protocol.Writer
				out.Raw([]byte(x.reply))
				counter.Expect(0, calls, 0)
				counter.Confirm(answered, &out, 0)
			}

			if got, ok := counter.Take(); got != tc.want || ok != (tc.want != Removals{}) {
				t.Errorf("Take() = %+v, %v; want %+v", got, ok, tc.want)
			}
			if got, ok := counter.Take(); ok {
				t.Errorf("the second Take returned %+v", got)
			}
		})
	}
}
