package differential

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/tests/internal/commandgen"
)

// notGenerated lists the commands that work on a server or connection rather than on data. The
// contexts use those for transactions and scripts.
var notGenerated = strings.Fields(`
	acl asking auth backup bgrewriteaof bgsave client cluster command commandlog config debug discard echo eval eval_ro evalsha
	evalsha_ro exec feed failover fcall fcall_ro function hello hotkeys info invalidations lastsave latency lolwut migrate module monitor
	multi node pfselftest ping psubscribe psync publish pubsub punsubscribe quit readonly readwrite replconf replicaof reset rm role save
	script select shutdown slaveof slowlog spublish ssubscribe subscribe sunsubscribe sync time trace trimslots unsubscribe unwatch wait
	waitaof watch`)

// commandsFor returns the commands to generate for a target.
func commandsFor(target *target) []*command.Command {
	commands := slices.DeleteFunc(commandgen.Commands(), func(c *command.Command) bool {
		return !commandgen.InRedis(c) || slices.Contains(notGenerated, c.FullName())
	})
	if only := os.Getenv("GROUPS_ONLY"); only != "" {
		commands = slices.DeleteFunc(commands, func(c *command.Command) bool { return !slices.Contains(strings.Split(only, ","), c.Group) })
	}
	if target.replica == nil {
		return commands
	}
	return append(commands, commandgen.RedisOnly()...)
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
		replicated := slices.ContainsFunc(commandgen.RedisOnly(), func(c *command.Command) bool { return strings.EqualFold(c.Name, name) })
		if commandgen.Table().Find(name) == nil && !replicated && !slices.Contains(notGenerated, name) {
			t.Errorf("%s is not in command.Data, commandgen.RedisOnly or notGenerated", reply.Str)
		}
	}
}
