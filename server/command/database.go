package command

var databaseCommands = []Command{
	{
		Name: "DBSIZE", Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Summary: "Counts the keys in the selected database.",
		Flags:   Read | Fast | AllKeys, Categories: CatKeyspace, Run: dbSize,
		Tips: []string{"request_policy:all_shards", "response_policy:agg_sum"},
	},
	{
		Name: "FLUSHALL", Group: "server", Since: "1.0.0", Complexity: "O(1); the memory is freed in the background",
		Syntax:  "[flush-type: ASYNC | SYNC]",
		Summary: "Deletes every key in every database.",
		Flags:   Write | AllKeys | AtOnce | Empties, Categories: CatKeyspace | CatDangerous, Run: flushAll,
		Tips: []string{"request_policy:all_shards", "response_policy:all_succeeded"},
	},
	{
		Name: "FLUSHDB", Group: "server", Since: "1.0.0", Complexity: "O(1); the memory is freed in the background",
		Syntax:  "[flush-type: ASYNC | SYNC]",
		Summary: "Deletes every key in the selected database.",
		Flags:   Write | AllKeys | AtOnce | Empties | EmptiesSelected, Categories: CatKeyspace | CatDangerous, Run: flushDB,
		Tips: []string{"request_policy:all_shards", "response_policy:all_succeeded"},
	},
	{
		Name: "SWAPDB", Group: "server", Since: "4.0.0", Complexity: "O(1)",
		Syntax:  "index1 index2",
		Summary: "Swaps the contents of two databases.",
		Flags:   Write | Fast | AllKeys | AtOnce | Empties | Swaps | NamesDatabase, Categories: CatKeyspace | CatDangerous, Run: swapDB, Apart: swapApart,
	},
}

func dbSize(c *Call) { c.Out.Int(int64(c.DB.Len())) }

func flushAll(c *Call) {
	if async, ok := c.flushMode(); ok {
		c.DB.FlushAll(async)
		c.DB.NoteFlush(0, c.DB.Databases()-1, c.Now)
		c.notifyWhole(SweptAll, -1)
		c.Out.OK()
	}
}

func flushDB(c *Call) {
	if async, ok := c.flushMode(); ok {
		c.DB.Flush(async)
		c.DB.NoteFlush(c.DB.Index(), c.DB.Index(), c.Now)
		c.notifyWhole(Swept, c.DB.Index())
		c.Out.OK()
	}
}

// flushMode reads ASYNC or SYNC; if it is anything else, the error is replied.
func (c *Call) flushMode() (async, ok bool) {
	o := c.options(1)
	switch {
	case !o.next():
		return c.settings().LazyFlush, true
	case o.more():
		o.fail(ErrSyntax)
	case o.is("ASYNC"):
		async = true
	case !o.is("SYNC"):
		o.fail(ErrSyntax)
	}
	return async, !o.failed()
}

// swapApart refuses all calls: databases have keys in all slots.
func swapApart([][]byte) error { return ErrSwapSlots }

func swapDB(c *Call) {
	a, err := parseInt32(c.Args[1])
	if err != "" {
		c.Out.Error(ErrFirstDBIndex)
		return
	}
	b, err := parseInt32(c.Args[2])
	if err != "" {
		c.Out.Error(ErrSecondDBIndex)
		return
	}
	n := c.DB.Databases()
	if a < 0 || a >= n || b < 0 || b >= n {
		c.Out.Error(ErrDBIndex)
		return
	}
	c.listSwapped(a, b)
	c.DB.Swap(a, b)
	if c.DB.KeepsMarks() && !c.follows(ListsChangesFrom) {
		c.DB.SwapMarks(a, b)
	}
	c.notifyWhole(Swapped, a)
	c.notifyWhole(Swapped, b)
	c.Out.OK()
}
