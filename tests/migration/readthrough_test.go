package migration

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

const taggedKeys = 40 // enough to reach most partitions

// writeLeased writes read-through keys in every state. Their names and tags start with prefix.
func writeLeased(c client, prefix string) {
	run := func(line string) string { return c.run("%s", strings.ReplaceAll(line, "@", prefix)) }
	for i := range taggedKeys {
		run(fmt.Sprintf("LEASEFILL @old%d * VALUE v EX 100000 TAGS 1 @tag", i))
	}
	run("INVALIDATETAG @tag")
	for i := range taggedKeys {
		run(fmt.Sprintf("LEASEFILL @new%d * VALUE v EX 100000 STALE 5000 IFERROR 9000 TAGS 1 @tag", i))
	}
	for _, line := range []string{
		"LEASEFILL @forever * VALUE v", "LEASEFILL @stale * VALUE v PX 1 STALE 100000000", "LEASEFILL @negative * NEGATIVE EX 100000",
		"LEASEFILL @dropped * NEGATIVE EX 100000", "INVALIDATE @dropped", "LEASEFILL @deleted * NEGATIVE EX 100000", "DEL @deleted",
		"LEASEFILL @renewed * VALUE v EX 100000 TAGS 1 @tag", "EXPIRE @renewed 200000", "LEASEHOLD 3600000 @held", "LEASE @loading FOR 3600000",
		"LEASEFILL @rejected * VALUE v PX 1 STALE 100000000",
	} {
		run(line)
	}
	// A rejected fill writes the old value back, with the invalidated tag.
	await(c.t, "a stale value", func() bool { return run("EXISTS @rejected") == "0" })
	token := strings.Fields(run("LEASE @rejected FOR 3600000"))[2]
	run("INVALIDATETAG @other")
	c.expect(fmt.Sprintf("LEASEFILL %srejected %s VALUE w TAGS 1 %[1]sother", prefix, token), "0")
}

// leaseState returns LEASEINFO without the fields that belong to one server.
func leaseState(c client, key string) string {
	state, _, _ := strings.Cut(c.run("LEASEINFO %s", key), " lease-until")
	return state
}

func expectTagged(from, to client, prefix string) {
	to.t.Helper()
	for i := range taggedKeys {
		to.expect(fmt.Sprintf("EXISTS %sold%d", prefix, i), "0")
		expectLeases(from, to, prefix, fmt.Sprint("new", i))
	}
	expectLeases(from, to, prefix, "forever", "renewed")
	to.expect("MGET "+prefix+"new0 "+prefix+"forever", "[v v]")
	to.run("INVALIDATETAG %stag", prefix)
	to.expect(fmt.Sprintf("EXISTS %snew0 %[1]snew1 %[1]srenewed", prefix), "0")
}

func expectLeases(from, to client, prefix string, names ...string) {
	to.t.Helper()
	for _, name := range names {
		if got, want := leaseState(to, prefix+name), leaseState(from, prefix+name); got != want {
			to.t.Errorf("%s%s is %s, want %s", prefix, name, got, want)
		}
	}
}

func migrateLeased(t *testing.T, source, target string) {
	from, to := dial(t, source), dial(t, target)
	for range 100 { // the target's lease numbers are ahead of the source's
		to.run("INVALIDATETAG copied:tag replayed:tag")
	}
	writeLeased(from, "copied:")
	m := migrate(t, source, target, patient)
	m.await("caught up")
	writeLeased(from, "replayed:")
	m.cutOver()
	for _, prefix := range []string{"copied:", "replayed:"} {
		expectLeases(from, to, prefix, "stale", "negative")
		expectTagged(from, to, prefix)
		for name, want := range map[string]string{"held": "[bypass", "loading": "[load", "rejected": "[load", "dropped": "[load", "deleted": "[load"} {
			if got := to.run("LEASE %s%s", prefix, name); !strings.HasPrefix(got, want) {
				t.Errorf("LEASE %s%s = %s, want %s", prefix, name, got, want)
			}
		}
	}
}

func TestReadThroughKeysMoveFromAStandaloneNode(t *testing.T) {
	migrateLeased(t, startStandalone(t), startStandalone(t))
}

func TestReadThroughKeysMoveToOtherPartitions(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	migrateLeased(t, startCluster(t).Node(0).Addr(), startCluster(t, "--partitions", "32").Node(0).Addr())
}

func TestScanKeepsTagsAndTimes(t *testing.T) {
	source, target := startStandalone(t), startStandalone(t)
	writeLeased(dial(t, source), "")
	migrate(t, source, target, "--scan").exits(0, "one-time copy")
	expectTagged(dial(t, source), dial(t, target), "")
}

func TestADifferingReadThroughValueIsDropped(t *testing.T) {
	source, target := startStandalone(t), startStandalone(t)
	from, to := dial(t, source), dial(t, target)
	from.run("LEASEFILL k * VALUE v TAGS 1 tag")
	m := migrate(t, source, target, patient)
	m.await("caught up")
	to.run("SET k v") // without its tag, the value would survive an invalidation
	m.cutOver()
	to.expect("EXISTS k", "0")
}

func TestCutoverKeepsTheStaleWindowOfAValueThatExpiresSoon(t *testing.T) {
	source, target := startStandalone(t), startStandalone(t)
	from, to := dial(t, source), dial(t, target)
	m := migrate(t, source, target, patient)
	m.await("caught up")
	from.run("LEASEFILL k * VALUE v EX 15 STALE 100000000") // within the horizon of the cutover
	m.cutOver()
	expectLeases(from, to, "", "k")
}

func TestRedisTargetRefusesOnlyReadThroughValues(t *testing.T) {
	source, target := startStandalone(t), startRedis(t, systemRedis(t))
	from, to := dial(t, source), dial(t, target)
	from.run("MSET plain v invalidated v")
	from.run("LEASEFILL copied * VALUE v")
	migrate(t, source, target).exits(1, "only a cached target can store")
	m := migrate(t, source, target, "--skip-unsupported", "--flush-target", patient)
	m.await("caught up")
	for _, line := range []string{"LEASEFILL replayed * VALUE v", "LEASE loading", "INVALIDATETAG tag", "INVALIDATE invalidated"} {
		from.run("%s", line)
	}
	m.request("cutover")
	m.exits(0, "2 keys were skipped")
	to.expect("KEYS *", "[plain]")
}
