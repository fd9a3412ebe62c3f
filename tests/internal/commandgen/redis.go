package commandgen

import (
	"slices"
	"sync"

	"github.com/cachedserver/cached/server/command"
)

// Redis has no commands of these groups unless it loads modules.
var groupsWithoutReference = []string{"json", "bloom", "read-through", "mirror"}

// InRedis reports whether Redis 8 has a command.
func InRedis(c *command.Command) bool {
	return !slices.Contains(groupsWithoutReference, c.Group) && c.Family != command.Valkey
}

// RedisOnly returns the writes that cached accepts only from a Redis master.
var RedisOnly = sync.OnceValue(func() []*command.Command {
	rows := []command.Command{
		{Name: "XNACK", Syntax: "key group <SILENT | FAIL | FATAL> IDS numids id [id ...] [RETRYCOUNT count] [FORCE]"},
		{Name: "XADD", Syntax: "key [NOMKSTREAM] <IDMPAUTO consumer | IDMP consumer value> [MAXLEN threshold] * field value"},
		{Name: "XCFGSET", Syntax: "key [IDMP-DURATION count] [IDMP-MAXSIZE count]"},
		{Name: "XIDMPRECORD", Syntax: "key consumer value id"},
	}
	for i := range rows {
		rows[i].Group, rows[i].Flags = "stream", command.Write
	}
	table, err := command.NewTable(rows)
	if err != nil {
		panic(err)
	}
	return table.All()
})
