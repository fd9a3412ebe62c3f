package multikey

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/transfer"
	"github.com/cachedserver/cached/server/value"
)

// The commands that steps and signals alone use. No client can call them: they are in no server's table. Logs
// get their effect in words of Redis 7.0, so that no replica has to know them.
const (
	awaitName  = "~AWAIT"
	checkName  = "~JSONCHECK"
	kindsName  = "~KINDS"
	lastIDName = command.LastIDName
	pollName   = "~POLL"
	readName   = "~READ"
	sizeName   = "~SIZE"
	sourceName = "~SOURCE"
	storeName  = "~STORE"
	tagsName   = command.TagsSinceName
	writeName  = "~WRITE"
)

var own = []command.Command{
	{
		Name: awaitName, Group: "generic", Syntax: "timeout kind group key",
		Flags: command.Read | command.Blocking, Keys: keyAt(4, command.RO), Run: await,
	},
	{
		Name: checkName, Group: "json", Syntax: "key path value [key path value ...]",
		Flags: command.Read, Keys: []command.KeySpec{{Flags: command.RO, Index: 1, Last: -1, Step: 3}}, Run: command.CheckJSONMSet,
	},
	{
		Name: kindsName, Group: "generic", Syntax: "key [key ...]",
		Flags: command.Read, Keys: keysFrom(1, command.RO), Run: kinds,
		Tips: []string{"request_policy:multi_shard"},
	},
	{
		Name: lastIDName, Group: "generic", Syntax: "key",
		Flags: command.Read, Keys: keyAt(1, command.RO), Run: lastID,
	},
	{
		Name: pollName, Group: "generic", Syntax: "mode group consumer key id [key id ...]",
		Flags: command.Read, Keys: []command.KeySpec{{Flags: command.RO, Index: 4, Last: -1, Step: 2}}, Run: command.PollStreams,
		Tips: []string{"request_policy:multi_shard"},
	},
	{
		Name: readName, Group: "generic", Syntax: "limit misses key [key ...]",
		Flags: command.Read, Keys: keysFrom(3, command.RO|command.Access), Run: read,
	},
	{
		Name: sizeName, Group: "generic", Syntax: "key [key ...]",
		Flags: command.Read, Keys: keysFrom(1, command.RO), Run: storedSize,
	},
	{
		Name: sourceName, Group: "generic", Syntax: "key",
		Flags: command.Read, Keys: keyAt(1, command.RO), Run: describeSource,
	},
	{
		Name: storeName, Group: "generic", Syntax: "destination limit numkeys key [key ...] command [arg ...]",
		Flags: command.Write, Run: storeResult,
		Keys: append(keyAt(1, command.OW|command.Update),
			command.KeySpec{Flags: command.RO | command.Access, Index: 3, Counted: true, First: 1, Step: 1}),
	},
	{
		Name: tagsName, Group: "generic", Syntax: "key hashes",
		Flags: command.Read, Keys: keyAt(1, command.RO), Run: tagsSince,
	},
	{
		Name: writeName, Group: "generic", Syntax: "key value class event [class event ...]",
		Flags: command.Write, Keys: keyAt(1, command.OW|command.Update), Run: write,
	},
}

func keyAt(i int, f command.KeyFlags) []command.KeySpec {
	return []command.KeySpec{{Flags: f, Index: i, Step: 1}}
}

func keysFrom(i int, f command.KeyFlags) []command.KeySpec {
	return []command.KeySpec{{Flags: f, Index: i, Last: -1, Step: 1}}
}

// Commands are those that steps and signals alone use, for nodes to find them.
var Commands, _ = command.NewTable(own, transfer.Commands(), command.PutBackCommands()) // a test looks at the error

// Command returns one of them; nil: it is none.
func Command(name []byte) *command.Command { return Commands.Lookup(name) }

// hidden is what kinds says of a key that only the read-through family sees.
const hidden = "hidden"

// kinds replies what kind of value each key holds, by name: numbers may change. It leaves no trace.
func kinds(c *command.Call) {
	c.Out.Array(len(c.Args) - 1)
	for _, key := range c.Args[1:] {
		c.Out.BulkString(kindOf(c.DB, key))
	}
}

func kindOf(db *store.DB, key []byte) string {
	if v, found := db.Peek(key); found {
		return v.Kind().String()
	}
	if _, found := db.FindLease(key, false); found {
		return hidden
	}
	return store.None.String()
}

// What ~READ does about keys that are not there.
const (
	tellMisses = "tell"
	quietly    = "quiet"
)

// read replies the values of keys, up to a number of bytes in all.
func read(c *command.Call) {
	left, _ := protocol.ParseInt(c.Args[1])
	for _, key := range c.Args[3:] {
		if v, found := c.DB.Peek(key); found {
			left -= v.Size()
		}
	}
	if left < 0 {
		c.Out.Error(errTooLong)
		return
	}
	c.Out.Array(len(c.Args) - 3)
	for _, key := range c.Args[3:] {
		v, found := c.DB.Get(key)
		if !found {
			if string(c.Args[2]) == tellMisses {
				c.Notify(command.NotifyKeyMiss, "keymiss", key)
			}
			c.Out.Null()
			continue
		}
		if head := packHead(v); head[0] == formString || head[0] == formRaw {
			c.Out.BulkPinnedOf(head, v.Pin())
		} else {
			c.Out.BulkPinned(ownedBytes(packValue(c.DB, key, v)))
		}
	}
}

// ownedBytes is a part of a reply that need not be copied.
type ownedBytes []byte

func (b ownedBytes) Bytes() []byte { return b }
func (ownedBytes) Release()        {}

// write gives a key a value, or removes it, and has the events of another command told.
func write(c *command.Call) {
	key, packed := c.Args[1], c.Args[2]
	if len(packed) == 0 {
		name, cause := "DEL", store.CauseDeleted
		if slices.ContainsFunc(c.Args[3:], func(event []byte) bool { return string(event) == "rename_from" }) {
			name, cause = command.DelRenamed, store.CauseRenamed
		}
		c.DB.DeleteAs(key, cause)
		c.Instead = [][]byte{[]byte(name), key}
	} else if err := unpack(c, c.DB, key, packed); err != nil {
		c.Out.Error(command.ErrBadFormat)
		return
	} else if c.Kept {
		c.Instead = effect(c.DB, key, packed)
	}
	for i := 3; i+1 < len(c.Args); i += 2 {
		class, _ := protocol.ParseInt(c.Args[i])
		c.Notify(command.NotifyClass(class), string(c.Args[i+1]), key)
	}
	c.Out.OK()
}

// A packed value is a form, the time of expiry in 8 bytes, and what the form says. Nothing at all
// stands for a key that is not there.
const (
	formString = 's' // the string
	formRaw    = 'r' // a string that was made by being changed
	formLeased = 'l' // a value.Lease with the string behind it
	formDump   = 'd' // what rdb.AppendNodePayload returns
)

// packHead returns the form and the expiry time with which a packed value begins.
func packHead(v store.Value) []byte {
	form := byte(formDump)
	switch {
	case v.Encoding() == store.Leased:
		form = formLeased
	case v.Encoding() == store.Raw:
		form = formRaw
	case v.Kind() == store.String:
		form = formString
	}
	return binary.LittleEndian.AppendUint64([]byte{form}, uint64(v.ExpireAt()))
}

func packValue(db *store.DB, key []byte, v store.Value) []byte {
	head := packHead(v)
	switch head[0] {
	case formLeased:
		payload, _ := db.FindLeased(key, false)
		return append(head, bornElsewhere(payload)...)
	case formDump:
		b := rdb.AppendNodePayload(make([]byte, 0, v.Size()+int64(len(head))), v.Kind(), db.ItemOf(v))
		return slices.Insert(b, 0, head...)
	}
	return append(head, v.Bytes()...)
}

// pack is the value that a key has in the runner's keyspace, for another partition.
func pack(db *store.DB, key []byte) []byte {
	v, found := db.Peek(key)
	if !found {
		return nil
	}
	return packValue(db, key, v)
}

var errPacked = errors.New("internal error: a value copied from another partition is malformed")

// malformedValue returns errPacked with the value's size and the next step.
func malformedValue(packed []byte) error {
	return fmt.Errorf("%w (%d bytes): report this as a bug and attach the archive from cached support-bundle", errPacked, len(packed))
}

// inLastMillisecond reports whether a key with the given expiry time still exists, but only in this millisecond.
func inLastMillisecond(db *store.DB, at int64) bool {
	return at != 0 && at == db.Now() && at > db.ExpiryCutoff()
}

// storedExpiry returns the expiry time with which a packed value is stored and logged. A collection in its last
// millisecond gets one more, because the RESTORE that the replicas run would otherwise delete it.
func storedExpiry(db *store.DB, packed []byte) int64 {
	at := int64(binary.LittleEndian.Uint64(packed[1:]))
	if packed[0] == formDump && inLastMillisecond(db, at) {
		return at + 1
	}
	return at
}

// unpack gives a key a packed value.
func unpack(c *command.Call, db *store.DB, key, packed []byte) error {
	if len(packed) < 9 {
		return malformedValue(packed)
	}
	at, b := storedExpiry(db, packed), packed[9:]
	switch packed[0] {
	case formString:
		db.SetString(key, b, at)
		return nil
	case formRaw:
		if inLastMillisecond(db, at) { // Expire would delete it
			db.SetString(key, b, at)
			return nil
		}
		db.Delete(key)
		copy(db.Edit(key, len(b)), b)
		if at != 0 {
			db.Expire(key, at)
		}
		return nil
	case formLeased:
		if !db.RestoreLeased(key, b) {
			return malformedValue(packed)
		}
		return nil
	case formDump:
		p, err := rdb.Open(b)
		if err != nil {
			return err
		}
		s := c.Settings
		if s == nil {
			s = new(command.Settings)
		}
		l := rdb.Loader{DB: db, Key: key, ExpireAt: at, Packing: s.Packing()}
		return p.Load(rdb.Limits{String: int(s.MaxString)}, l)
	}
	return malformedValue(packed)
}

// bornElsewhere returns a read-through value without its claim and its number, which are valid only in its
// own partition. See tags.go.
func bornElsewhere(payload []byte) []byte {
	l, val, _ := value.ReadLease(payload)
	l.Born = 0
	l.Unclaim()
	b := make([]byte, l.Len(), l.Len()+len(val))
	l.Put(b)
	return append(b, val...)
}

// effect is an ordinary command that gives a key a packed value.
func effect(db *store.DB, key, packed []byte) [][]byte {
	at, b := storedExpiry(db, packed), packed[9:]
	end := strconv.AppendInt(nil, at, 10)
	switch {
	case packed[0] == formLeased:
		return [][]byte{[]byte("LEASERESTORE"), key, b}
	case packed[0] == formDump:
		return [][]byte{[]byte("RESTORE"), key, end, b, []byte("ABSTTL"), []byte("REPLACE")}
	case at != 0:
		return [][]byte{[]byte("SET"), key, b, []byte("PXAT"), end}
	}
	return [][]byte{[]byte("SET"), key, b}
}
