package applications

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestReadmeKeepsSidekiqJobs runs the README's production example with other addresses and less memory. It kills
// each host in turn, while a producer adds jobs and writes to the full cache. The workers are inside a job at each
// kill, because Sidekiq loses a job whose fetch is interrupted.
func TestReadmeKeepsSidekiqJobs(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	needs(t, "ruby-sidekiq", "sidekiq")
	const subnet, threads, backlog = "127.0.8.", 5, 2000
	read := func(path ...string) string {
		text, err := os.ReadFile(filepath.Join(path...))
		check(t, err)
		return strings.TrimSpace(string(text))
	}
	base, err := port.Free()
	check(t, err)
	readme := strings.NewReplacer("10.0.0.", subnet, "26379", strconv.Itoa(base+20000)).Replace(read("../../README.md"))
	command := regexp.MustCompile("`cached (init prod [^`]*)`").FindStringSubmatch(readme)[1]
	initializer := regexp.MustCompile("(?s)```ruby\n(.*?)```").FindStringSubmatch(readme)[1]

	workerDir, producerDir := folder(t, "sidekiq_readme.rb"), t.TempDir()
	prod, script := filepath.Join(workerDir, "prod"), filepath.Join(workerDir, "sidekiq_readme.rb")
	run(t, workerDir, nil, peer.Binary(t), append(strings.Fields(command), "--port", strconv.Itoa(base))...).wait()
	check(t, os.WriteFile(filepath.Join(workerDir, "initializer.rb"), []byte(initializer), 0o600))
	check(t, os.Symlink(prod, filepath.Join(producerDir, "prod")))
	start := func(host string) *program {
		return run(t, filepath.Join(prod, "nodes", host), nil, peer.Binary(t), "cached.conf", "--maxmemory", "64mb")
	}
	awaitHealthy := func(host string) {
		for end := time.Now().Add(patience); ; time.Sleep(300 * time.Millisecond) {
			status := exec.Command(peer.Binary(t), "status", "--strict", "--profile", prod, "--addr", net.JoinHostPort(host, strconv.Itoa(base)))
			if out, err := suite.EndWithParent(status).CombinedOutput(); err == nil {
				return
			} else if time.Now().After(end) {
				t.Fatalf("the cluster is not healthy: %s", out)
			}
		}
	}
	hosts := []string{subnet + "1", subnet + "2", subnet + "3"}
	servers := []*program{start(hosts[0]), start(hosts[1]), start(hosts[2])}
	awaitHealthy(hosts[0])

	env := []string{"APP_PASSWORD=" + read(prod, "passwords/app"), "SENTINEL_PASSWORD=" + read(prod, "passwords/sentinel")}
	producer := run(t, producerDir, env, "ruby", script, strconv.Itoa(backlog))
	producer.awaitRounds(1)
	work := jobs(workerDir)
	run(t, workerDir, env, "sidekiq", "-r", script, "-c", strconv.Itoa(threads))
	for i, host := range hosts {
		work.whileHeld(t, (i+1)*threads, func() {
			servers[i].kill()
			producer.awaitRounds(3)
		})
		work.await(t, "done", len(work.runs(t, "done"))+4*threads) // while the host is down
		work.hold(t)                                               // keeps a backlog for the next failure
		start(host)
		awaitHealthy(host)
		if strings.Contains(servers[i].log.String(), "can evict") {
			t.Errorf("%s warned about its eviction policy", host)
		}
	}
	producer.stop() // checks the locks
	total, err := strconv.Atoi(producer.wait())
	check(t, err)
	check(t, os.Rename(filepath.Join(workerDir, "hold"), filepath.Join(workerDir, "stop")))
	work.await(t, "done", total)
}
