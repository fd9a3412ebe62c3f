package migration

import (
	"crypto/rand"
	"strconv"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// longStream adds 18 MB of entries, so that the stream is too long for one RESTORE.
const longStream = `local pad = string.rep('x', 6000)
for i = 10, 3009 do redis.call('XADD', KEYS[1], i, 'job', pad) end
return 0`

func TestLongStreamKeepsPendingIDsWithoutEntries(t *testing.T) {
	suite.Long(t)
	redis := systemRedis(t)
	for name, target := range map[string]string{"cached": startStandalone(t), "Redis": startRedis(t, redis)} {
		t.Run(name, func(t *testing.T) {
			source := startRedis(t, redis, "--rdbcompression", "no")
			from, to := dial(t, source), dial(t, target)
			from.run("XADD s 1 job trimmed")
			from.run("XADD s 2 job trimmed")
			from.do("EVAL", longStream, "1", "s")
			wide := []string{"XADD", "s", "4000"} // more fields than a script can pass to a command
			for i := range 10_000 {
				wide = append(wide, strconv.Itoa(i))
			}
			from.do(wide...)
			for _, line := range []string{
				"XADD s 5000 job deleted", "XGROUP CREATE s g 0", "XREADGROUP GROUP g a COUNT 5 STREAMS s >", "XGROUP CREATECONSUMER s g idle",
				"XGROUP CREATE s late 4000", "XREADGROUP GROUP late b STREAMS s >", "XTRIM s MINID 10", "XDEL s 11 5000", "EXPIRE s 100000",
			} {
				from.run("%s", line)
			}
			migrate(t, source, target, "--cutover", patient).exits(0, "Cutover complete")
			for _, line := range []string{"XLEN s", "XPENDING s g", "XPENDING s late", "XRANGE s 3009 +", "PEXPIRETIME s"} {
				to.expect(line, from.run("%s", line))
			}
			to.expect("XACK s g 1 2 10 11 12", "5")
			to.expect("XGROUP CREATECONSUMER s g idle", "0")
			if _, err := to.Do("XADD", "s", "5000", "job", "again"); err == nil {
				t.Error("the stream has lost its last ID")
			}
		})
	}
}

func TestLongReadThroughValueKeepsItsTags(t *testing.T) {
	suite.Long(t)
	source, target := startStandalone(t), startStandalone(t)
	text := make([]byte, 17<<20)
	rand.Read(text) //nolint:errcheck // it never fails
	dial(t, source).do("LEASEFILL", "k", "*", "VALUE", string(text), "TAGS", "1", "tag")
	migrate(t, source, target, "--cutover", patient).exits(0, "Cutover complete")
	to := dial(t, target)
	to.expect("STRLEN k", strconv.Itoa(len(text)))
	to.run("INVALIDATETAG tag")
	to.expect("EXISTS k", "0")
}
