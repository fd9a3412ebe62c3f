package session_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/internal/session"
)

func TestClusterWriteWaitsForATurnBeforeItTakesEffect(t *testing.T) {
	for _, partitions := range []string{"1", "16"} {
		synctest.Test(t, func(t *testing.T) {
			v := startVirtual(t, 2, "--maxmemory", "128mb", "--partitions", partitions)
			defer v.close()
			long := strings.Repeat("x", 200_000)
			for i, srv := range v.servers {
				for _, test := range []struct{ before, request, after, count string }{
					{"RPUSH b @ v", "BLPOP a b 0", "", "LLEN b"},
					{"", "BLPOP a b 0", "RPUSH b @ v", "LLEN b"},
					{"RPUSH b @ v", "BLMOVE b a LEFT LEFT 0", "", "LLEN b"},
					{`JSON.SET b $ '[1,"@"]'`, "JSON.ARRPOP b", "", "JSON.ARRLEN b"},
					{"RPUSH b a;SET a @", "SORT b ALPHA GET *", "", ""},
				} {
					if partitions == "1" && test.after != "" { // the entry of the push serves the waiting client
						continue
					}
					c, other := v.clients[i], v.clients[1-i]
					write := func(lines string) {
						for line := range strings.FieldsFuncSeq(lines, func(r rune) bool { return r == ';' }) {
							other.Do(strings.ReplaceAll(line, "@", long))
						}
					}
					write("DEL a b;" + test.before)
					release := servertest.FillReplyLane(srv.Keyspace.Reservations())
					c.Send(test.request)
					time.Sleep(100 * time.Millisecond)
					write(test.after)
					time.Sleep(500 * time.Millisecond)
					if !slices.ContainsFunc(srv.Sessions().All(), (*session.Session).AwaitsReplyTurn) {
						t.Errorf("%s partitions, node %d: %v does not wait", partitions, i, test)
					} else if test.count != "" {
						other.Expect(test.count, "(integer) 2")
					}
					release()
					if got := protocol.Format(c.Reply()); !strings.Contains(got, long) {
						t.Errorf("%s returned %.60s", test.request, got)
					} else if test.count != "" {
						other.Expect(test.count, "(integer) 1")
					}
				}
			}
		})
	}
}
