package applications

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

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
	readme := readFile(t, "../../README.md")
	command := regexp.MustCompile("`cached (init prod [^`]*)`").FindStringSubmatch(readme)[1]
	p := startProduction(t, subnet, command, 64<<20)

	workerDir, producerDir := folder(t, "sidekiq_readme.rb"), t.TempDir()
	script := filepath.Join(workerDir, "sidekiq_readme.rb")
	p.writeSettings(workerDir, "sentinel.rb", "sentinel.rb")
	check(t, os.Symlink(p.dir, filepath.Join(workerDir, "prod")))
	check(t, os.Symlink(p.dir, filepath.Join(producerDir, "prod")))

	env := []string{"REDIS_PASSWORD=" + p.password("app"), "REDIS_CA=prod/ca.crt"}
	producer := run(t, producerDir, env, "ruby", script, strconv.Itoa(backlog))
	producer.awaitRounds(1)
	work := jobs(workerDir)
	run(t, workerDir, env, "sidekiq", "-r", script, "-c", strconv.Itoa(threads))
	for i, host := range p.hosts {
		work.whileHeld(t, (i+1)*threads, func() {
			p.servers[host].kill()
			producer.awaitRounds(3)
		})
		work.await(t, "done", len(work.runs(t, "done"))+4*threads) // while the host is down
		work.hold(t)                                               // keeps a backlog for the next failure
		p.start(host)
		p.awaitHealthy(host)
		if strings.Contains(p.servers[host].log.String(), "can evict") {
			t.Errorf("%s warned about its eviction policy", host)
		}
	}
	producer.stop() // checks the locks
	total, err := strconv.Atoi(producer.wait())
	check(t, err)
	check(t, os.Rename(filepath.Join(workerDir, "hold"), filepath.Join(workerDir, "stop")))
	work.await(t, "done", total)
}
