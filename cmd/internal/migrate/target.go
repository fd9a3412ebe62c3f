package migrate

import (
	"cmp"
	"context"
	"errors"
	"net"
	"time"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/bytesize"
	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/protocol"
)

// markerKey exists in one of the target's chosen databases from before the first copied key until the end of
// the cutover. It permits a later attempt to delete the copy. Its value identifies the
// process, so that the older of two concurrent migrations stops.
const markerKey = "cached:migrate:incomplete"

// target is the connection over which commands are replayed.
type target struct {
	node
	addrs    []string // the connected node first
	id       string   // of the cached cluster, or else of the process
	server   load.Server
	capacity int64         // bytes; 0: unlimited
	skew     time.Duration // the target's clock minus ours

	evictions evictionWatch

	partitions int           // 0 unless the target is a cached cluster
	colocated  *layout.Rules // when the attempt began; outdated rules only slow the replay
}

// openTarget connects to the first reachable node. The connection closes when ctx ends.
func (m *migration) openTarget(ctx context.Context) (t *target, err error) {
	dial := func(addr string) (net.Conn, error) {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		conn, err := m.To.Dial(addr)
		if err == nil {
			context.AfterFunc(ctx, func() { conn.Close() })
		}
		return conn, err
	}
	for _, addr := range m.targetAddrs {
		t = &target{node: node{addr: addr, dial: dial, chosen: m.Databases}}
		if err = t.identify(); err == nil {
			m.targetAddrs = withNew(m.targetAddrs, t.addrs)
			return t, nil
		}
		t.close()
	}
	return nil, err
}

func (t *target) identify() error {
	info, err := t.info()
	if err != nil {
		return err
	}
	if info["cached_version"] == "" && mode(info) != "standalone" {
		return permanent("%s runs Redis in %s mode. The target must be a cached node or a standalone Redis primary", t.addr, mode(info))
	}
	cluster, err := t.members(info)
	if err != nil {
		return err
	}
	t.addrs, t.partitions = append([]string{t.addr}, cluster.addrs()...), cluster.Partitions
	t.colocated, _ = layout.ParseRules(cluster.Colocation.Rules...) //nolint:errcheck // the replay is correct without them
	t.id, t.server = cmp.Or(cluster.Cluster, info["run_id"]), load.Server{Cached: info["cached_version"], Valkey: info["valkey_version"]}
	t.capacity = cluster.total(info.int("maxmemory"))
	r, err := t.do("TIME")
	if len(r.Elems) == 2 {
		seconds, _ := protocol.ParseInt(r.Elems[0].Str)
		micros, _ := protocol.ParseInt(r.Elems[1].Str)
		t.skew = time.Until(time.Unix(seconds, micros*1000))
	}
	return err
}

// now returns the time on the target's clock.
func (t *target) now() time.Time { return time.Now().Add(t.skew) }

// prepareTarget checks the target, and leaves it empty except for the marker.
func (a *attempt) prepareTarget() error {
	t := a.target
	if err := a.checkDistinct(); err != nil {
		return err
	}
	if !a.SkipSizeCheck && !a.mayLose(a.home, "") && t.capacity > 0 && a.source.bytes > t.capacity {
		return permanent("the source has about %s of data, but the target's maxmemory allows only %s: raise maxmemory, or use --skip-size-check",
			bytesize.Format(a.source.bytes), bytesize.Format(t.capacity))
	}
	if err := a.checkDatabases(); err != nil {
		return err
	}
	if err := a.checkOwners(); err != nil {
		return err
	}
	if a.Confirm != nil && !a.claimed {
		if err := a.Confirm(t.do); err != nil {
			return err
		}
	}
	if err := a.clearTarget(); err != nil {
		if errcode.Is(err, "NOREPLICAS", "READONLY") {
			return permanent("the target refuses writes: %w\n%s", load.Reason(err), readOnlyAdvice)
		}
		return err
	}
	return a.watchEvictions()
}

const readOnlyAdvice = "If it is a replica, set --to to its primary. If it was the source of an earlier migration, run the undo commands that the migration printed"

// checkDistinct prevents --flush-target from deleting the source.
func (a *attempt) checkDistinct() error {
	if a.source.id != "" && a.source.id == a.target.id {
		return permanent("%s and %s are the same server or cluster; check --from and --to", a.From.Addr, a.To.Addr)
	}
	return nil
}

func (a *attempt) checkDatabases() error {
	for _, n := range a.source.primaries() {
		used, _, err := n.databases()
		if err != nil {
			return err
		}
		for _, db := range append(used, a.Databases.Sources()...) {
			if err := a.target.use(db); isReply(err) {
				return permanent("the target cannot select database %d: %w. Choose another database with --db, or raise the target's \"databases\" setting", a.Databases.Target(db), load.Reason(err))
			} else if err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *attempt) clearTarget() error {
	t := a.target
	marker, err := t.in(a.home, "GET", markerKey)
	if err != nil {
		return err
	}
	used, keys, err := t.databases()
	if err != nil {
		return err
	}
	libraries, err := t.libraries()
	if err == nil && a.partial() && !a.claimed {
		err = a.readOwners(libraries)
	}
	if a.partial() { // other applications may use them
		libraries = nil
	}
	marked := len(marker.Str) > 0
	switch {
	case err != nil:
		return err
	case marked && a.claimed && string(marker.Str) != a.token:
		return errTakenOver
	case marked && !a.claimed && !a.mayFlush && keys+int64(len(libraries)) > 1:
		return a.errNotEmpty(used, keys-1, len(libraries), " An earlier migration did not finish, but other clients may have written keys too.")
	case !marked && !a.mayFlush && keys+int64(len(libraries)) > 0 && !(a.claimed && a.mayLose(a.home, markerKey)):
		return a.errNotEmpty(used, keys, len(libraries), "")
	}
	if !a.FlushTarget && a.written == nil {
		a.written = newWrittenKeys(a.source.keys, a.Databases)
	}
	if err := a.checkFlush(allDatabases); err != nil {
		return err
	}
	// An interrupted FLUSHALL can delete the marker and leave other keys.
	a.mayFlush = true
	if marked || keys > 0 {
		if err := a.flushTarget(); err != nil {
			return err
		}
	}
	if _, err := t.in(a.home, "SET", markerKey, a.token); err != nil {
		return err
	}
	a.claimed, a.mayFlush = true, a.FlushTarget
	// The functions are deleted last, when the target has shown that it accepts writes.
	if len(libraries) > 0 {
		_, err = t.do("FUNCTION", "FLUSH")
	}
	return err
}

func (m *migration) errNotEmpty(used []int, keys int64, libraries int, remark string) error {
	for i, db := range used {
		used[i] = m.Databases.Target(db)
	}
	if m.partial() {
		return permanent("the target is not empty (keys: %d in %s).%s Choose empty databases, or use --flush-target to delete the keys in %s",
			keys, retention.NameDatabases(used), remark, retention.NameDatabases(m.Databases.Targets()))
	}
	return permanent("the target is not empty (keys: %d in databases %v, function libraries: %d).%s To keep its data, choose empty databases with --db, as in --db 0:2. "+
		"To delete all of its data, use --flush-target", keys, used, libraries, remark)
}

func (a *attempt) flushTarget() (err error) {
	if !a.partial() {
		_, err = a.target.do("FLUSHALL", "SYNC")
	}
	for _, db := range a.Databases.Sources() {
		if _, err := a.target.in(db, "FLUSHDB", "SYNC"); err != nil {
			return err
		}
	}
	return err
}

// reportUnfinished says what a migration that ended with err has left on the target.
func (m *migration) reportUnfinished(err error) {
	if errors.Is(err, errTakenOver) { // the data belongs to the other process
		return
	}
	ttls := " Its keys with a TTL will not expire, because the migration extends TTLs by about 1,400 years until the cutover."
	if m.Scan {
		ttls = ""
	}
	cleanUp := "FLUSHALL and FUNCTION FLUSH"
	if m.partial() {
		cleanUp = "FLUSHDB in " + retention.NameDatabases(m.Databases.Targets())
	}
	m.printf("The migration did not finish. Do not use %s: the copy there is incomplete.%s\n"+
		"To start over, run this command with --flush-target. To give up, run %s on %s. Both delete all keys there, including those of other clients.", m.describeTarget(), ttls, cleanUp, m.To.Addr)
}

var errTakenOver = permanentError{errors.New("another cached migrate process is now writing to the target: run only one migration per database")}

// checkMarker returns an error if the target was flushed or another migration has claimed it.
func (a *attempt) checkMarker() error {
	t := a.target
	marker, err := t.in(a.home, "GET", markerKey)
	switch {
	case err != nil:
		return err
	case len(marker.Str) == 0 && a.mayLose(a.home, markerKey):
		_, err = t.do("SET", markerKey, a.token, "NX")
		return err
	case len(marker.Str) == 0:
		return errors.New("the target lost data during the migration; it may have been flushed or restarted")
	case string(marker.Str) != a.token:
		return errTakenOver
	}
	return nil
}
