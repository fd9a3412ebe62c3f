//go:build unix

package migration

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
)

// Parts of the requests that mark the steps of a cutover.
const (
	pauseRequest    = "\nPAUSE\r"
	fenceRequest    = "min-replicas-to-write\r\n$7\r\n"
	handoverRequest = "\nDEL\r\n$25\r\ncached:migrate:incomplete\r"
)

// tripwire is a proxy that interferes with the first request that contains a text.
type tripwire struct {
	addr    string
	backend atomic.Pointer[string]
	tripped chan struct{} // closed when the request has arrived
	verdict chan bool     // releases the request; true: forward it, but drop the connection before the reply
}

func startTripwire(t *testing.T, backend, text string) *tripwire {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	w := &tripwire{addr: listener.Addr().String(), tripped: make(chan struct{}), verdict: make(chan bool, 1)}
	w.backend.Store(&backend)
	var once sync.Once
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go forward(conn, *w.backend.Load(), func(request []byte) {
				if !bytes.Contains(request, []byte(text)) {
					return
				}
				once.Do(func() {
					close(w.tripped)
					select {
					case drop := <-w.verdict:
						if drop {
							conn.Close()
						}
					case <-t.Context().Done():
					}
				})
			})
		}
	}()
	return w
}

func (w *tripwire) await(t *testing.T) {
	t.Helper()
	await(t, "the request", func() bool {
		select {
		case <-w.tripped:
			return true
		default:
			return false
		}
	})
}

func (w *tripwire) forward()   { w.verdict <- false }
func (w *tripwire) dropReply() { w.verdict <- true }

func attachReplica(t *testing.T, primary string, settings ...string) string {
	addr := startRedis(t, systemRedis(t), append([]string{"--replicaof", "127.0.0.1", port.Of(primary)}, settings...)...)
	awaitInfo(t, addr, "master_link_status:up")
	return addr
}

func awaitInfo(t *testing.T, addr, text string) {
	t.Helper()
	c := dial(t, addr)
	await(t, text, func() bool { return strings.Contains(c.run("INFO"), text) })
}

func expectMinReplicas(t *testing.T, want int, addrs ...string) {
	t.Helper()
	for _, addr := range addrs {
		dial(t, addr).expect("CONFIG GET min-replicas-to-write", fmt.Sprintf("[min-replicas-to-write %d]", want))
	}
}

func TestCutoverStopsAfterAReplicaHasLeft(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{"REPLICAOF NO ONE": "was promoted", "REPLICAOF 127.0.0.1 %s": "now follows", "SHUTDOWN NOSAVE": "has disconnected"} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			from, to := startRedis(t, systemRedis(t)), startStandalone(t)
			replica := attachReplica(t, from)
			m := migrate(t, from, to, patient)
			m.await("caught up")
			if strings.Contains(command, "%s") {
				dial(t, replica).run(command, port.Of(startRedis(t, systemRedis(t))))
				awaitInfo(t, replica, "master_link_status:up")
			} else {
				dial(t, replica).Do(strings.Fields(command)...) //nolint:errcheck // SHUTDOWN has no reply
			}
			m.request("cutover")
			m.await(want)
			m.await("cutover was aborted")
			expectMinReplicas(t, 0, from)
			m.request("ignore " + replica)
			m.cutOver()
		})
	}
}

func TestPromotionDuringTheCutoverReleasesAllServers(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	file := filepath.Join(t.TempDir(), "redis.conf")
	must(t, os.WriteFile(file, nil, 0o600))
	replica := startRedisWithFile(t, file)
	dial(t, replica).run("REPLICAOF 127.0.0.1 %s", port.Of(from))
	awaitInfo(t, replica, "master_link_status:up")
	wire := startTripwire(t, from, fenceRequest)
	m := migrate(t, wire.addr, to, patient, "--cutover")
	wire.await(t)
	dial(t, replica).run("REPLICAOF NO ONE") // as a Sentinel does
	dial(t, replica).run("CONFIG REWRITE")
	wire.forward()
	m.exits(1, "was promoted")
	expectMinReplicas(t, 0, from, replica)
	if text, err := os.ReadFile(file); err != nil || bytes.Contains(text, []byte("1000000")) {
		t.Errorf("the replica's file still has the fence (error: %v):\n%s", err, text)
	}
}

func startRedisWithFile(t *testing.T, file string) string {
	s := peer.Sentinel(systemRedis(t), file)
	s.Args = peer.Redis(s.Bin).Args // without --sentinel
	return peer.Run(t, s).Addr
}

func TestMigrationStartedAfterASentinelFailoverDoesNotCutOver(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	promoted := startRedis(t, systemRedis(t))
	// A real Sentinel would demote the old primary after eight seconds. This one only announces.
	subscriber, publisher := dial(t, from), dial(t, from)
	subscriber.run("SUBSCRIBE __sentinel__:hello")
	for _, named := range []string{promoted, port.Addr(t)} { // nothing listens on the second address
		m := migrate(t, from, to, patient, "--cutover")
		await(t, "the exit", func() bool {
			publisher.run("PUBLISH __sentinel__:hello 127.0.0.1,26379,id,1,mymaster,127.0.0.1,%s,1", port.Of(named))
			return m.exited()
		})
		m.exits(1, "a Sentinel names "+named)
		expectMinReplicas(t, 0, from, promoted)
	}
}

func TestCutoverVerifiesTheReplicasOfARedisCluster(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	addrs, nodes := startRedisCluster(t)
	bus := port.Of(port.Addr(t))
	addr := startRedis(t, systemRedis(t), "--cluster-enabled", "yes", "--cluster-port", bus)
	replica, primaryID := dial(t, addr), nodes[1].run("CLUSTER MYID")
	nodes[1].run("CLUSTER MEET 127.0.0.1 %s %s", port.Of(addr), bus)
	await(t, "the replica to join", func() bool {
		_, err := replica.Do("CLUSTER", "REPLICATE", primaryID)
		return err == nil
	})
	awaitInfo(t, addr, "master_link_status:up")
	m := migrate(t, addrs[0], startStandalone(t), patient)
	m.await("caught up")
	replica.Do("SHUTDOWN", "NOSAVE") //nolint:errcheck // SHUTDOWN has no reply
	m.request("cutover")
	m.await("the replica " + addr + " of the source " + addrs[1] + " has disconnected")
	m.request("ignore " + addr)
	m.cutOver()
	expectMinReplicas(t, 1000000, addrs[:]...)
}

func TestCutoverFencesTheReplicasOfACachedNode(t *testing.T) {
	t.Parallel()
	from, own := startStandalone(t), startStandalone(t)
	dial(t, own).run("REPLICAOF 127.0.0.1 %s", port.Of(from))
	awaitInfo(t, own, "master_link_status:up")
	migrate(t, from, startStandalone(t), patient, "--cutover").exits(0, "Cutover complete")
	expectMinReplicas(t, 1000000, from, own)
}

func TestCachedNodeWithARedisReplicaIsRejected(t *testing.T) {
	t.Parallel()
	from := startStandalone(t)
	attachReplica(t, from)
	migrate(t, from, startStandalone(t), "--cutover").exits(1, "a stream for Redis or Valkey replicas")
}

func TestCutoverLeavesUnrelatedServersAlone(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	otherPrimary := startRedis(t, systemRedis(t))
	otherReplica := attachReplica(t, otherPrimary)
	attachReplica(t, from, "--replica-announce-port", port.Of(otherPrimary))
	attachReplica(t, from, "--replica-announce-port", port.Of(otherReplica))
	reachable := attachReplica(t, from)
	m := migrate(t, from, to, patient, "--cutover")
	m.exits(0, "Cutover complete")
	for _, addr := range []string{otherPrimary, otherReplica} {
		if !strings.Contains(m.printed()[m.read:], "cannot block writes on the source's replica "+addr) {
			t.Errorf("the final message does not mention %s", addr)
		}
	}
	expectMinReplicas(t, 0, otherPrimary, otherReplica)
	expectMinReplicas(t, 1000000, from, reachable)
}

func TestReconnectDoesNotChangeAnotherServer(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	other := startRedis(t, systemRedis(t), "--min-replicas-to-write", "3")
	wire := startTripwire(t, from, fenceRequest)
	m := migrate(t, wire.addr, to, patient, "--cutover")
	wire.await(t)
	wire.backend.Store(&other)
	wire.dropReply()
	m.exits(1, "CONFIG SET min-replicas-to-write 0")
	expectMinReplicas(t, 3, other)
}

func TestFailoverDoesNotChooseTheMigration(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t), "--repl-ping-replica-period", "3600"), startStandalone(t)
	source := dial(t, from)
	m := migrate(t, from, to, patient)
	m.await("caught up")
	source.run("SET k v")
	source.expect("WAIT 1 100", "0")
	source.run("FAILOVER")
	m.await("Run FAILOVER ABORT")
	source.run("FAILOVER ABORT")

	replica := attachReplica(t, from)
	source.run("SET k w")
	source.run("FAILOVER")
	awaitInfo(t, replica, "role:master")
	m.exits(1, "is a replica")
}

func TestSourceShutdownDoesNotWaitForTheMigration(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t), "--shutdown-timeout", "3600"), startStandalone(t)
	m := migrate(t, from, to, patient)
	m.await("caught up")
	source := dial(t, from)
	source.run("SET k v")
	conn, err := net.Dial("tcp", from)
	must(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, "SHUTDOWN NOSAVE\r\n")
	must(t, err)
	await(t, "the shutdown", func() bool {
		_, err := source.Do("PING")
		return err != nil
	})
}

// expectConsistentEnd checks that the source is fenced if and only if the target is complete.
func expectConsistentEnd(t *testing.T, m *migration, to string, source ...string) {
	t.Helper()
	await(t, "the exit", m.exited)
	if dial(t, to).run("EXISTS cached:migrate:incomplete") == "0" {
		expectMinReplicas(t, 1000000, source...)
	} else {
		expectMinReplicas(t, 0, source...)
	}
}

func TestSignalsLeaveTheSourceConsistent(t *testing.T) {
	t.Parallel()
	from := startRedis(t, systemRedis(t))
	replica := attachReplica(t, from)
	for _, signals := range [][]syscall.Signal{{syscall.SIGHUP}, {syscall.SIGQUIT}, {syscall.SIGINT, syscall.SIGTERM}} {
		to, wire := startStandalone(t), startTripwire(t, from, fenceRequest)
		m := migrate(t, wire.addr, to, patient, "--cutover")
		wire.await(t)
		for _, signal := range signals {
			must(t, m.cmd.Process.Signal(signal))
		}
		wire.forward()
		expectConsistentEnd(t, m, to, from, replica)
		m.undo()
	}
}

func TestCutoverCompletesWithABrokenOutputPipe(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	replica := attachReplica(t, from)
	r, w, err := os.Pipe()
	must(t, err)
	r.Close()
	defer w.Close()
	cmd := suite.EndWithParent(exec.Command(peer.Binary(t), "migrate", "--from", from, "--to", to, patient, "--cutover"))
	cmd.Stdout, cmd.Stderr = w, w
	must(t, cmd.Run())
	expectMinReplicas(t, 1000000, from, replica)
}

func TestLostReplyToTheFenceReleasesAllServers(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	replica := attachReplica(t, from)
	wire := startTripwire(t, from, pauseRequest)
	fence := startTripwire(t, wire.addr, fenceRequest)
	m := migrate(t, fence.addr, to, patient, "--cutover")
	wire.await(t)
	dial(t, replica).run("CLIENT KILL TYPE normal")
	wire.forward()
	fence.dropReply()
	m.exits(1, "The source still accepts writes")
	expectMinReplicas(t, 0, from, replica)
}

func TestLostReplyToTheHandoverCompletesTheCutover(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	wire := startTripwire(t, to, handoverRequest)
	m := migrate(t, from, wire.addr, patient, "--cutover")
	wire.dropReply()
	m.exits(0, "Cutover complete")
	if strings.Contains(m.printed(), "Copying again") {
		t.Error("the migration started over")
	}
	expectMinReplicas(t, 1000000, from)
}

func TestRunAfterSIGKILLPrintsTheOriginalSettings(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t), "--min-replicas-to-write", "2", "--min-replicas-max-lag", "0"), startStandalone(t)
	replica := attachReplica(t, from, "--min-replicas-to-write", "1")
	wire := startTripwire(t, to, handoverRequest)
	killed := migrate(t, from, wire.addr, patient, "--cutover")
	wire.await(t)
	killed.kill()

	m := migrate(t, from, to)
	m.await("an earlier cutover has blocked writes")
	m.await("Copying")
	m.undo()
	expectMinReplicas(t, 2, from)
	expectMinReplicas(t, 1, replica)
	dial(t, from).expect("CONFIG GET min-replicas-max-lag", "[min-replicas-max-lag 0]")
}

func TestRunChecksTheFenceOfACachedCluster(t *testing.T) {
	t.Parallel()
	from := startCluster(t).Node(0).Addr()
	dial(t, from).run("FEED FENCE")
	dial(t, from).run("ACL SETUSER mover on >pw ~* &* +@all -@write -feed|fence")
	m := migrate(t, "redis://mover:pw@"+from, startStandalone(t), "--cutover")
	m.await("an earlier cutover has blocked writes")
	m.await("FEED UNFENCE")
	m.exits(1, "+feed")
}

func TestCutoverWithoutClientPause(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	dial(t, from).run("SET k v")
	dial(t, from).run("ACL SETUSER default -client|pause -client|unpause")
	migrate(t, from, to, patient, "--cutover").exits(0, "Cutover complete")
	dial(t, to).expect("GET k", "v")
	expectMinReplicas(t, 1000000, from)
}

func TestCutoverWithoutConfig(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	source, target := dial(t, from), dial(t, to)
	source.run("ACL SETUSER default -config -client|pause")
	source.run("MSET k v deleted v")
	migrate(t, from, to, patient, "--cutover").exits(1, "--writers-stopped")
	target.expect("DBSIZE", "0")

	wire := startTripwire(t, to, handoverRequest)
	m := migrate(t, from, wire.addr, patient, "--cutover", "--writers-stopped")
	wire.await(t)
	source.run("DEL deleted")
	wire.forward()
	m.exits(1, "accepted 1 writes during the cutover")
	target.expect("EXISTS cached:migrate:incomplete", "1")

	// Evictions and messages advance the offset too, but are not writes.
	wire = startTripwire(t, to, handoverRequest)
	source.run("SET expiring v EX 3600")
	m = migrate(t, from, wire.addr, patient, "--cutover", "--writers-stopped", "--flush-target")
	wire.await(t)
	source.run("PUBLISH channel message")
	source.run("ACL SETUSER default +config")
	source.run("CONFIG SET maxmemory-policy volatile-ttl maxmemory 1")
	await(t, "the eviction", func() bool { return source.run("EXISTS expiring") == "0" })
	wire.forward()
	m.exits(0, "Cutover complete")
	target.expect("GET k", "v")
}

func TestExpirationsOnACachedNodeAreNotWrites(t *testing.T) {
	t.Parallel()
	from, to := startStandalone(t), startStandalone(t)
	source := dial(t, from)
	for i := range 3000 { // keys expire throughout the cutover
		source.run("SET k%d v PX %d", i, 1+20*i)
	}
	migrate(t, from, to, patient, "--cutover", "--writers-stopped").exits(0, "Cutover complete")
}
