package command

import "github.com/cachedserver/cached/server/store"

var genericCommands = []Command{
	{
		Name: "COPY", Group: "generic", Since: "6.2.0", Complexity: "O(N) where N is the size of the value",
		Syntax:  "source destination [DB db] [REPLACE]",
		Summary: "Copies a key, including its time to live.",
		Flags:   Write | DenyOOM | NamesDatabase, Keys: twoKeys(RO|Access, OW|Update), Growth: copyGrowth, Run: copyKey,
	},
	{
		Name: "DEL", Group: "generic", Since: "1.0.0", Complexity: "O(N) where N is the number of keys; a large value is freed in the background",
		Syntax:  "key [key ...]",
		Summary: "Deletes keys and returns the number deleted.",
		Flags:   Write | Removes, Keys: keys(RM | Delete), NoOp: ifAbsent, Run: del,
		Tips: []string{"request_policy:multi_shard", "response_policy:agg_sum"},
	},
	{
		Name: "EXISTS", Group: "generic", Since: "1.0.0", Complexity: "O(N) where N is the number of keys given",
		Syntax:  "key [key ...]",
		Summary: "Counts how many of the given keys exist; a key given twice is counted twice.",
		Flags:   Read | Fast, Keys: keys(RO), Run: exists,
		Tips: []string{"request_policy:multi_shard", "response_policy:agg_sum"},
	},
	{
		Name: "MOVE", Group: "generic", Since: "1.0.0", Complexity: "O(1)",
		Syntax:  "key db",
		Summary: "Moves a key to another database, unless that database already has a key with the same name.",
		Flags:   Write | Fast | NamesDatabase, Keys: key(RW | Access | Update), Run: move,
	},
	{
		Name: "RANDOMKEY", Group: "generic", Since: "1.0.0", Complexity: "O(1)",
		Summary: "Picks a random key from the selected database.",
		Flags:   Read | AllKeys, Run: randomKey,
		Tips: []string{"request_policy:all_shards", "response_policy:special", "nondeterministic_output"},
	},
	{
		Name: "RENAME", Group: "generic", Since: "1.0.0", Complexity: "O(N) where N is the size of the value",
		Syntax:  "key newkey",
		Summary: "Renames a key, replacing any key that has the new name.",
		Flags:   Write, Keys: twoKeys(RW|Access|Delete, OW|Update), Run: rename,
	},
	{
		Name: "RENAMENX", Group: "generic", Since: "1.0.0", Complexity: "O(N) where N is the size of the value",
		Syntax:  "key newkey",
		Summary: "Renames a key, unless the new name is already in use.",
		Flags:   Write | Fast, Keys: twoKeys(RW|Access|Delete, OW|Insert), Run: renameNX,
	},
	{
		Name: "TOUCH", Group: "generic", Since: "3.2.1", Complexity: "O(N) where N is the number of keys given",
		Syntax:  "key [key ...]",
		Summary: "Marks keys as recently used and returns how many of them exist.",
		Flags:   Read | Fast | Touches, Keys: keys(RO), Run: touch,
		Tips: []string{"request_policy:multi_shard", "response_policy:agg_sum"},
	},
	{
		Name: "TYPE", Group: "generic", Since: "1.0.0", Complexity: "O(1)",
		Syntax:  "key",
		Summary: "Returns the data type of a key.",
		Flags:   Read | Fast, Keys: key(RO), Run: typeOfKey,
	},
	{
		Name: "UNLINK", Group: "generic", Since: "4.0.0", Complexity: "O(N) where N is the number of keys; values are freed in the background",
		Syntax:  "key [key ...]",
		Summary: "Deletes keys and frees their values in the background.",
		Flags:   Write | Fast | Removes, Keys: keys(RM | Delete), NoOp: ifAbsent, Run: unlink,
		Tips: []string{"request_policy:multi_shard", "response_policy:agg_sum"},
	},
}

func copyKey(c *Call) {
	src, dst := c.Args[1], c.Args[2]
	to, replace, ok := readCopyOptions(c)
	if !ok {
		return
	}
	if to.Index() == c.DB.Index() && string(src) == string(dst) {
		c.Out.Error(ErrSameObject)
		return
	}
	if _, found := c.read(src); !found {
		c.Out.Int(0)
		return
	}
	if _, taken := to.GetForWrite(dst); taken && !replace {
		c.Out.Int(0)
		return
	}
	was := c.overwrites(to, dst)
	c.DB.Copy(src, to, dst)
	c.notifyAt(NotifyNew, "new", dst, to.Index())
	c.notifyAt(NotifyGeneric, "copy_to", dst, to.Index())
	c.notifyOverwritten(was, c.overwrites(to, dst), dst, to.Index())
	c.Out.Int(1)
}

func readCopyOptions(c *Call) (to *store.DB, replace, ok bool) {
	to = c.DB
	o := c.options(3)
	for o.next() {
		switch {
		case o.is("REPLACE"):
			replace = true
		case o.is("DB") && o.more():
			n, err := c.parseDB(o.arg())
			if err != "" {
				o.fail(err)
				break
			}
			to = c.DB.At(n)
		default:
			o.fail(ErrSyntax)
		}
	}
	return to, replace, !o.failed()
}

// DeletesKeys reports whether the command is DEL or UNLINK.
func (c *Command) DeletesKeys() bool {
	return c.Group == "generic" && (c.Name == "DEL" || c.Name == "UNLINK")
}

// DelRenamed is how a log spells the DEL of a key that was renamed into another partition. It changes only the cause in
// the key's removal record. Command names ignore case, so older releases and Redis replicas apply it as DEL.
const DelRenamed = "dEL"

func del(c *Call) { c.remove(c.settings().LazyDel) }

func exists(c *Call) {
	n := int64(0)
	for key := range c.eachKey(1) {
		if _, ok := c.look(key); ok {
			n++
		}
	}
	c.Out.Int(n)
}

func move(c *Call) {
	key := c.Args[1]
	n, err := c.parseDB(c.Args[2])
	if err == "" && n == c.DB.Index() {
		err = ErrSameObject
	}
	if err != "" {
		c.Out.Error(err)
		return
	}
	moved := c.DB.Move(key, c.DB.At(n))
	if moved {
		c.notifyAt(NotifyNew, "new", key, n)
		c.Notify(NotifyGeneric, "move_from", key)
		c.notifyAt(NotifyGeneric, "move_to", key, n)
	}
	c.truth(moved)
}

func randomKey(c *Call) {
	key, ok := c.DB.Random(c.Rand.Uint64())
	if !ok {
		c.Out.Null()
		return
	}
	c.Out.Bulk(key)
}

func rename(c *Call) {
	if _, found := c.DB.GetForWrite(c.Args[1]); !found {
		c.Out.Error(ErrNoSuchKey)
		return
	}
	c.rename()
	c.Out.OK()
}

func renameNX(c *Call) {
	if _, found := c.DB.GetForWrite(c.Args[1]); !found {
		c.Out.Error(ErrNoSuchKey)
		return
	}
	_, taken := c.DB.GetForWrite(c.Args[2])
	if !taken {
		c.rename()
	}
	c.truth(!taken)
}

// rename gives the first key, which exists, the name of the second.
func (c *Call) rename() {
	src, dst := c.Args[1], c.Args[2]
	if string(src) == string(dst) {
		return
	}
	was := c.overwrites(c.DB, dst)
	c.DB.Rename(src, dst)
	c.Notify(NotifyNew, "new", dst)
	c.Notify(NotifyGeneric, "rename_from", src)
	c.Notify(NotifyGeneric, "rename_to", dst)
	c.notifyOverwritten(was, c.overwrites(c.DB, dst), dst, c.DB.Index())
}

func touch(c *Call) {
	n := int64(0)
	for key := range c.eachKey(1) {
		if _, ok := c.read(key); ok {
			n++
		}
	}
	c.Out.Int(n)
}

func typeOfKey(c *Call) {
	v, ok := c.look(c.Args[1])
	if !ok {
		c.Out.Simple(store.None.String())
		return
	}
	c.Out.Simple(v.Kind().String())
}

func unlink(c *Call) { c.remove(true) }

// remove deletes all the keys of the arguments.
//
// A script logs only the keys that existed. Most names in an old tag set are missing, and would otherwise use up the
// script's limit for writes.
func (c *Call) remove(lazy bool) {
	n := int64(0)
	var existed [][]byte
	shortens := c.Kept && c.Scripted && len(c.Args) > 2
	for key := range c.eachKey(1) {
		gone := false
		switch {
		case string(c.Args[0]) == DelRenamed:
			gone = c.DB.DeleteAs(key, store.CauseRenamed)
		case lazy:
			gone = c.DB.Unlink(key)
		default:
			gone = c.DB.Delete(key)
		}
		if gone {
			c.Notify(NotifyGeneric, "del", key)
			if n++; shortens {
				existed = append(existed, key)
			}
		} else { // another cluster may have the key
			c.listChange(Change{DB: c.DB.Index(), Key: key})
		}
	}
	if len(existed) > 0 && !c.DB.RemovedHidden() {
		c.Instead = append(c.Args[:1:1], existed...)
	}
	c.Out.Int(n)
}
