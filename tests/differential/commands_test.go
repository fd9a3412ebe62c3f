package differential

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/tests/internal/commandgen"
)

// Redis has no commands of these groups unless it loads modules.
var groupsWithoutReference = []string{"json", "bloom", "read-through", "mirror"}

// notGenerated lists the commands that work on a server or connection rather than on data. The
// contexts use those for transactions and scripts.
var notGenerated = strings.Fields(`
	acl asking auth backup bgrewriteaof bgsave client cluster command commandlog config debug discard echo eval eval_ro evalsha
	evalsha_ro exec feed failover fcall fcall_ro function hello hotkeys info invalidations lastsave latency lolwut migrate module monitor
	multi node pfselftest ping psubscribe psync publish pubsub punsubscribe quit readonly readwrite replconf replicaof reset role save
	script select shutdown slaveof slowlog spublish ssubscribe subscribe sunsubscribe sync time trimslots unsubscribe unwatch wait
	waitaof watch`)

// redisOnly holds the writes that cached accepts only from a Redis master.
var redisOnly = []command.Command{
	{Name: "XNACK", Syntax: "key group <SILENT | FAIL | FATAL> IDS numids id [id ...] [RETRYCOUNT count] [FORCE]"},
	{Name: "XADD", Syntax: "key [NOMKSTREAM] <IDMPAUTO consumer | IDMP consumer value> [MAXLEN threshold] * field value"},
	{Name: "XCFGSET", Syntax: "key [IDMP-DURATION count] [IDMP-MAXSIZE count]"},
	{Name: "XIDMPRECORD", Syntax: "key consumer value id"},
}

// commandsFor returns the commands to generate for a target.
func commandsFor(t *testing.T, target *target) []*command.Command {
	commands := slices.DeleteFunc(commandgen.Commands(), func(c *command.Command) bool {
		return slices.Contains(groupsWithoutReference, c.Group) || c.Family == command.Valkey || slices.Contains(notGenerated, c.FullName())
	})
	if only := os.Getenv("GROUPS_ONLY"); only != "" {
		commands = slices.DeleteFunc(commands, func(c *command.Command) bool { return !slices.Contains(strings.Split(only, ","), c.Group) })
	}
	if target.replica == nil {
		return commands
	}
	rows := slices.Clone(redisOnly)
	for i := range rows {
		rows[i].Group = "stream"
	}
	table, err := command.NewTable(rows)
	if err != nil {
		t.Fatal(err)
	}
	return append(commands, table.All()...)
}

func TestEveryCommandIsGeneratedOrListed(t *testing.T) {
	redis := startRedis(t)
	names := startStandalone(t, redis).route(nil).must("COMMAND", "LIST").Elems
	unsupported := show(redis.must("ACL", "CAT", "array")) // see "Redis replication" in docs/reference/protocol.md
	for _, write := range redis.must("ACL", "CAT", "write").Elems {
		if !strings.Contains(unsupported, show(write)) {
			names = append(names, write)
		}
	}
	for _, reply := range names {
		name, _, _ := strings.Cut(strings.ToLower(string(reply.Str)), "|")
		replicated := slices.ContainsFunc(redisOnly, func(c command.Command) bool { return strings.EqualFold(c.Name, name) })
		if commandgen.Table().Find(name) == nil && !replicated && !slices.Contains(notGenerated, name) {
			t.Errorf("%s is not in command.Data, redisOnly or notGenerated", reply.Str)
		}
	}
}
