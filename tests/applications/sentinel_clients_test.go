package applications

import (
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

// sentinelClient is a program that finds its server through the Sentinels in the variable SENTINELS.
// A writer appends a number to a list every 20 ms, and prints the number if the write was acknowledged.
// A worker prints the number of each job that it runs.
type sentinelClient struct {
	name    string
	command []string
	list    string // empty for a worker
	element string // a regular expression that finds the number in an element of the list
}

// sentinelClients returns the programs, and the environment that they need.
func sentinelClients(t *testing.T) (clients []sentinelClient, env []string) {
	t.Helper()
	py, goApp := python(t, "python3-celery", "celery", "redis"), buildCompat(t, "./sentinelapp")
	needs(t, "ruby-sidekiq", "sidekiq")
	if exec.Command("php", "-r", "require 'Predis/autoload.php';").Run() != nil {
		missing(t, "PHP cannot load Predis; Debian's packages are php-cli and php-predis")
	}
	plain := func(name string, command ...string) sentinelClient {
		return sentinelClient{name, command, name, `(\d+)`}
	}
	return []sentinelClient{
		plain("redis-py", py, "sentinel_redispy.py"),
		plain("go-redis", goApp, "go-redis"),
		plain("rueidis", goApp, "rueidis"),
		plain("ioredis", "node", "sentinel_node.cjs", "ioredis"),
		plain("node-redis", "node", "sentinel_node.cjs", "node-redis"),
		plain("Predis", "php", "sentinel_predis.php"),
		{"Celery producer", []string{py, "sentinel_celery.py"}, "kept", `"argsrepr": "\((\d+),`},
		{name: "Celery worker", command: []string{py, "-m", "celery", "-q", "-A", "sentinel_celery", "worker", "-c", "1", "--without-gossip", "--without-mingle"}},
		{"Sidekiq producer", []string{"ruby", "sentinel_sidekiq.rb"}, "queue:kept", `"args":\[(\d+)\]`},
		{name: "Sidekiq worker", command: []string{"sidekiq", "-r", "./sentinel_sidekiq.rb", "-c", "2"}},
	}, []string{nodePath(t)}
}

// runningClient is a sentinelClient that has been started.
type runningClient struct {
	sentinelClient
	process *program
	read    int           // bytes of the output that poll has read
	numbers []int         // that it has printed
	last    time.Time     // when it last printed a number
	pause   time.Duration // the longest time between two numbers since the field was reset

	mayExit, exited bool
}

// poll reads the program's new output.
func (c *runningClient) poll() {
	select {
	case <-c.process.done:
		if c.exited = true; !c.mayExit {
			c.process.t.Fatalf("%s exited: %v", c.name, c.process.err)
		}
	default:
	}
	text := c.process.out.String()[c.read:]
	text = text[:strings.LastIndexByte(text, '\n')+1]
	c.read += len(text)
	for line := range strings.Lines(text) {
		if n, err := strconv.Atoi(strings.TrimSpace(line)); err == nil {
			now := time.Now()
			c.numbers, c.pause, c.last = append(c.numbers, n), max(c.pause, now.Sub(c.last)), now
		}
	}
}

// lost returns how many acknowledged writes are missing at a server.
func (c *runningClient) lost(t *testing.T, server *peer.Client) (count int) {
	t.Helper()
	if c.list == "" {
		return 0
	}
	reply, err := server.Do("LRANGE", c.list, "0", "-1")
	if err != nil {
		t.Fatal(err)
	}
	pattern, stored := regexp.MustCompile(c.element), map[string]bool{}
	for _, element := range reply.([]any) {
		if match := pattern.FindStringSubmatch(fmt.Sprintf("%s", element)); match != nil {
			stored[match[1]] = true
		}
	}
	for _, n := range c.numbers {
		if !stored[strconv.Itoa(n)] {
			count++
		}
	}
	return count
}
