package migration

import (
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestForeignDataIsDeletedOnlyOnRequest(t *testing.T) {
	t.Parallel()
	from, to := startStandalone(t), startStandalone(t)
	source, target := dial(t, from), dial(t, to)
	source.run("SET k v")
	target.run("SELECT 5")
	target.run("SET foreign v")
	migrate(t, from, to).exits(1, "the target is not empty")
	target.expect("EXISTS foreign", "1")

	migrate(t, from, from, "--flush-target").exits(1, "the same server")
	source.expect("GET k", "v")

	migrate(t, from, to, "--flush-target", "--cutover", patient).exits(0, "Cutover complete")
	target.expect("EXISTS foreign", "0")
	migrate(t, from, to).exits(1, "the target is not empty")
	migrate(t, to, from, "--flush-target").exits(1, "the target refuses writes")
}

func TestEveryNodeOfAClusterKnowsThatItIsNotEmpty(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	from, cluster := startStandalone(t), startCluster(t, "--replicas", "1")
	c := cluster.Node(0).Client(t)
	client{c, t}.run("SELECT 5")
	client{c, t}.run("SET foreign v")
	for _, n := range cluster.Nodes() {
		migrate(t, from, n.Addr(), "--cutover").exits(1, "the target is not empty")
	}
}

func TestDataThatDoesNotFitIsAnError(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	from, to := startStandalone(t), startStandalone(t, "--maxmemory", "32mb")
	must(t, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(10_000)}.Load(from, 0, 5000))
	migrate(t, from, to).exits(1, "maxmemory allows only 32 MiB")
	migrate(t, from, to, "--skip-size-check", "--cutover", patient).exits(1, "the data does not fit")
	dial(t, from).expect("SET still writable", "OK")
}

func TestAnUnsupportedKeyIsSkippedOnlyOnRequest(t *testing.T) {
	t.Parallel()
	from, to := startStandalone(t), startRedis(t, systemRedis(t))
	source := dial(t, from)
	source.run("SET plain v")
	source.run("JSON.SET copied $ {}")
	migrate(t, from, to).exits(1, `cannot migrate key "copied"`)

	m := migrate(t, from, to, "--skip-unsupported", "--flush-target", patient)
	m.await(`Skipping key "copied"`)
	source.run("JSON.SET replayed $ {}")
	m.await(`Skipping key "replayed"`)
	m.cutOver()
	dial(t, to).expect("KEYS *", "[plain]")
}

func TestASourceWithoutPSYNCIsCopiedByScan(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t), "--rename-command", "PSYNC", ""), startStandalone(t)
	source, target := dial(t, from), dial(t, to)
	writeSamples(source, "copied")
	migrate(t, from, to).exits(1, "add --scan")
	migrate(t, from, to, "--scan").exits(0, "one-time copy")
	for _, key := range []string{"copiedexpiring", "copiedrenamed"} { // --scan copies relative times
		want, _ := source.Int("TTL", key)
		if got, _ := target.Int("TTL", key); got > want+1 || got < want-60 {
			t.Errorf("%s has a TTL of %d, want %d", key, got, want)
		}
		source.run("PERSIST %s", key)
		target.run("PERSIST %s", key)
	}
	expectSamples(source, target, "copied")
	target.expect("KEYS cached:*", "[]")
}
