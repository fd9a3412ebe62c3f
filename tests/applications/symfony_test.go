package applications

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestSymfony checks that RedisTagAwareAdapter never returns an item after another instance has
// invalidated its tag, deleted it or cleared the pool.
func TestSymfony(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	needsSymfony(t)
	d := newDeployment(t, suite.Partitions(t, "auto", "16"), "--maxmemory-policy", "volatile-adaptive")
	d.run(folder(t, "symfony_app.php"), nil, "php", "symfony_app.php")
}

// TestSymfonyInTheCacheDatabase runs the same application on the recommended setup, while its cache is full.
func TestSymfonyInTheCacheDatabase(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	needsSymfony(t)
	for _, hosts := range []int{3, 6} {
		t.Run(fmt.Sprint(hosts, " nodes"), func(t *testing.T) {
			const maxmemory, valueSize = 32 << 20, 16 << 10
			p := startFrameworksCluster(t, fmt.Sprintf("127.0.%d.", 20+hosts), hosts, maxmemory)
			cache, count := p.dialCache(p.hosts[1]), maxmemory*(hosts/2)/valueSize
			for i := range count {
				_, err := cache.Do("SET", peer.Keys20(i), strings.Repeat("v", valueSize))
				check(t, err)
			}
			if kept := p.cachedKeys(p.hosts[1]); kept >= count {
				t.Fatalf("the cache is not full: it holds all %d keys", kept)
			}

			env := []string{
				"REDIS=" + p.addr(p.hosts[0]) + "," + p.addr(p.hosts[1]) + "," + p.addr(p.hosts[hosts-1]),
				"REDIS_URL=rediss://" + p.password("app") + "@%s/1", "SSL_CERT_FILE=" + p.ca(),
			}
			app := run(t, folder(t, "symfony_app.php"), env, "php", "symfony_app.php")
			app.awaitRounds(5)
			p.servers[p.hosts[0]].kill()
			p.start(p.hosts[0])
			p.awaitHealthy(p.hosts[0])
			app.awaitRounds(5)
			app.stop()
		})
	}
}

func needsSymfony(t *testing.T) {
	t.Helper()
	needsLibrary(t, "php-cli, php-redis and php-symfony-cache", "php", "-r", `require "Symfony/Component/Cache/autoload.php"; new Redis();`)
}
