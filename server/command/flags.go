package command

// Flags say what a command is and where it may run. The checks of the server, the
// locks of the engine and the flags and ACL categories that COMMAND INFO shows
// all derive from them.
type Flags uint64

const (
	Write           Flags = 1 << iota // may change the keyspace: one way only, Propose
	Read                              // reads keys, never changes them
	DenyOOM                           // may need memory: refused when none can be had
	Admin                             // for operators
	PubSub                            // about channels
	NoScript                          // not from scripts
	Blocking                          // may park the client
	Loading                           // allowed while a snapshot is loaded
	Stale                             // allowed on a replica that lost its leader
	SkipMonitor                       // not shown by MONITOR
	SkipSlowlog                       // not in the slow log: its arguments are secret
	Asking                            // allowed on a slot being imported
	Fast                              // constant or logarithmic time
	NoAuth                            // allowed before AUTH
	MayReplicate                      // not a write, but its effects may be replicated
	NoMandatoryKeys                   // has key arguments, and may be called without
	NoAsyncLoading                    // refused while a replica loads in the background
	NoMulti                           // not inside MULTI
	AllowBusy                         // allowed while a script runs too long
	MovableKeys                       // derived: first/last/step do not tell all keys

	// Protected: for developers; refused unless the configuration allows it.
	Protected
	// AllKeys: may touch keys that its arguments do not name (KEYS, SCAN). No key
	// is locked for it: its store calls lock stripe by stripe, so that it holds
	// nobody up for long.
	AllKeys
	// AtOnce: works on whole databases at one instant (FLUSHALL, SWAPDB). Every
	// stripe is locked for it, for it does little in each.
	AtOnce
	// Everywhere: is about all keys even from a client that routes by slots, to which
	// what names no key is about those that one node leads: of a command that is ours
	// alone no such client knows that it has to ask all nodes.
	Everywhere
	// AllDatabases: is sent to the partitions of both kinds, whichever database is selected.
	AllDatabases
	// NamesDatabase: its arguments may name a database; see Command.Databases.
	NamesDatabase
	// Touches: marks keys as just used even for a client that asked for NO-TOUCH.
	Touches
	// Unbounded: may run for long; it runs on a worker, never on a network loop.
	Unbounded
	// Agreed: says what holds for all keys, those to come included. Nodes of a cluster agree
	// upon it before their partitions are told.
	Agreed
	// Chooses: what it does may depend on how its value lies in memory; see Chosen.
	Chooses
	// AnyUser: needs no right. Clients call it on their own, about their own connection.
	AnyUser
	// Fills: stores what was loaded, by which no copy elsewhere becomes wrong; see IsFill.
	Fills
	// Unmarked: copies in other clusters need not hear of what it changes.
	Unmarked
	// DropsTags: its arguments are tags, whose values are out of date.
	DropsTags
	// Empties: changes keys of whole databases, without naming them.
	Empties
	// Marks: gives its key the mark that comes with it; see store.Mark.
	Marks
	// Rereads: a write that replies with data that stays stored. A reply above the Budget is
	// replaced by an error, although the write takes effect.
	Rereads
	// HandsOff: may hand work to another client, as a push onto a queue does. In a cluster it
	// takes effect only after the connection's earlier writes.
	HandsOff
	// BulkLoads: consecutive calls of this HandsOff command do not wait for each other.
	BulkLoads
	// EmptiesSelected: an Empties command that changes only the selected database.
	EmptiesSelected
	// Swaps: an Empties command that exchanges two databases, and lists their keys as changed.
	Swaps
	// Claims: stores a lease for a missing key, unless memory is exhausted. A cluster that may be full
	// must therefore run it speculatively.
	Claims
	// Removes: may remove or replace whole keys, whatever they hold. See Command.Removals.
	Removes
)

// flagNames are the names that COMMAND INFO gives, in its order. Flags that are
// not here are ours and stay hidden.
var flagNames = []struct {
	flag Flags
	name string
}{
	{Write, "write"},
	{Read, "readonly"},
	{DenyOOM, "denyoom"},
	{Admin, "admin"},
	{PubSub, "pubsub"},
	{NoScript, "noscript"},
	{Blocking, "blocking"},
	{Loading, "loading"},
	{Stale, "stale"},
	{SkipMonitor, "skip_monitor"},
	{SkipSlowlog, "skip_slowlog"},
	{Asking, "asking"},
	{Fast, "fast"},
	{NoAuth, "no_auth"},
	{MayReplicate, "may_replicate"},
	{NoMandatoryKeys, "no_mandatory_keys"},
	{NoAsyncLoading, "no_async_loading"},
	{NoMulti, "no_multi"},
	{AllowBusy, "allow_busy"},
	{MovableKeys, "movablekeys"},
}

// FlagNames returns the flags as COMMAND INFO names them.
func (f Flags) FlagNames() []string {
	var names []string
	for _, n := range flagNames {
		if f&n.flag != 0 {
			names = append(names, n.name)
		}
	}
	return names
}
