package route_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/shardtest"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/host"
)

// eagerRecipient grants every reply turn immediately.
type eagerRecipient struct{}

func (eagerRecipient) ExpectReply() int64                        { return reserve.ShortReply }
func (eagerRecipient) RequestReplyTurn(_ int64, wake func(bool)) { wake(true) }

func TestRetriesWithLargeRepliesDoNotAllRunAtOnce(t *testing.T) {
	const clients, size = 20, 200_000
	eachSender(t, func(t *testing.T, s sender) {
		a := shardtest.New(t, shardtest.A)
		for i := range clients + 1 {
			a.Write("RPUSH b "+strings.Repeat("x", size)+strconv.Itoa(i), s.Node)
		}
		s.Host.Keyspace.SetMaxMemory(64 << 20)
		var replies []<-chan string
		for range clients {
			replies = append(replies, s.send("LPOP b"))
		}
		lost := s.Messages(s.message)
		shardtest.Elect(0, shardtest.B, s.Node)
		for _, m := range lost {
			m.Reply(nil, cluster.ErrUnknown)
		}
		commit := func() {
			time.Sleep(host.TickInterval / 10)
			for _, pr := range s.Proposals(0) {
				s.Apply(0, pr)
				if _, held := s.Replicas[0].HeldReplies(); held > 1<<20 {
					t.Errorf("the replica holds %d bytes of replies", held)
				}
			}
		}
		for range 5 * clients {
			commit()
		}
		for _, reply := range replies {
			shardtest.Equal(t, strings.Count(shardtest.Ready(t, reply), "x"), size)
		}
		length := s.send("RPUSH b last")
		commit()
		shardtest.Equal(t, shardtest.Ready(t, length), ":2")
	})
}

func (eagerRecipient) Dismissed() bool { return false }

func (eagerRecipient) ReserveReplies(n int64, _ time.Time) (int64, func()) { return n, func() {} }

func (eagerRecipient) Blocked(wait func()) { wait() }
