package limits

import (
	"crypto/rand"
	"fmt"
	"net"
	"strings"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const inventedValueSize = 1000

// In the commands below, @ stands for a name that has never been used, and VALUE for a new value.

// finishedWork leaves no keys behind.
var finishedWork = [][]string{
	{"RPUSH @:queue job", "BLMOVE @:queue @:active LEFT RIGHT 1", "DEL @:active"},
	{"XGROUP CREATE @:stream @ $ MKSTREAM", "XADD @:stream * @ job", "DEL @:stream"},
	{"WATCH @:a", "MULTI", "SET @:a 1 PX 500", "SET @:b 1 PX 500", "EXEC"},
	{"HSET @:hash @ 1", "HPEXPIRE @:hash 500 FIELDS 1 @"},
	{"EVAL return{'@',redis.call('SET',KEYS[1],1,'PX',500)} 1 @:script"},
	{"PUBLISH @ message", "SPUBLISH @ message"},
}

// abandonedWork runs on connections that are closed without reading the last reply.
var abandonedWork = [][]string{
	{"SUBSCRIBE @:a", "PSUBSCRIBE @:*", "SUBSCRIBE @:b @:c"},
	{"SSUBSCRIBE @"},
	{"BLPOP @:a @:b 0"},
	{"BZPOPMIN @ 0"},
	{"XREAD BLOCK 0 STREAMS @ $"},
	{"CLIENT SETNAME @", "CLIENT SETINFO LIB-NAME @", "WATCH @:a @:b", "MULTI", "SET @:a VALUE"},
	{"CLIENT TRACKING ON", "GET @:a", "GET @:b"},
	{"CLIENT TRACKING ON BCAST PREFIX @:", "GET @:a"},
}

// nameInventor is the application of one node.
type nameInventor struct {
	node      *testcluster.Node
	client    *peer.Client
	abandoned *peer.Client // opened by one round and closed by the next
	rounds    int
}

// round stores keys, reads missing keys, and does one piece each of finished and abandoned work.
func (a *nameInventor) round() (err error) {
	a.rounds++
	if err := a.store(20); err != nil {
		return err
	}
	var lines []string
	for i := range 40 {
		lines = append(lines, fmt.Sprintf("GET {@}:missing:%0100d", i))
	}
	lines = append(lines, finishedWork[a.rounds%len(finishedWork)]...)
	if a.rounds%400 == 0 { // rarely, because each change of a rule scans all keys
		lines = append(lines, "PREFIX SET @: QUOTA 1%", "SET @:ruled 1 PX 500", "PREFIX DEL @:")
	}
	if err := sendWithNewName(a.client, lines, len(lines)); err != nil {
		return err
	}

	a.abandon()
	if a.abandoned, err = a.node.Dial(); err != nil {
		return err
	}
	lines = abandonedWork[a.rounds%len(abandonedWork)]
	return sendWithNewName(a.abandoned, lines, len(lines)-1)
}

// store writes n keys under a new prefix. They have one size, so that the key count measures capacity.
func (a *nameInventor) store(n int) error {
	lines := make([]string, n)
	for i := range lines {
		lines[i] = fmt.Sprintf("SET @:%04d VALUE", i)
	}
	return sendWithNewName(a.client, lines, n)
}

// abandon closes the previous round's connection, every third time with a reset.
func (a *nameInventor) abandon() {
	if a.abandoned == nil {
		return
	}
	if a.rounds%3 == 0 {
		a.abandoned.Conn().(*net.TCPConn).SetLinger(0)
	}
	a.abandoned.Close()
	a.abandoned = nil
}

// sendWithNewName sends lines as one pipeline and reads the given number of replies.
func sendWithNewName(c *peer.Client, lines []string, replies int) error {
	// Prefix statistics merge names that look like IDs, so the name consists of letters.
	name := strings.Map(func(r rune) rune { return 'g' + r%20 }, rand.Text()[:12])
	for _, line := range lines {
		words := strings.Fields(strings.ReplaceAll(line, "@", name))
		if last := &words[len(words)-1]; *last == "VALUE" {
			value := make([]byte, inventedValueSize)
			rand.Read(value)
			*last = string(value)
		}
		c.Queue(words...)
	}
	if err := c.Flush(); err != nil {
		return err
	}
	for _, line := range lines[:replies] {
		if _, err := c.Read(); err != nil {
			return fmt.Errorf("%s: %w", line, err)
		}
	}
	return nil
}
