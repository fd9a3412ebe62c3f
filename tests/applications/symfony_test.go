package applications

import (
	"os/exec"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestSymfony checks that RedisTagAwareAdapter never returns an item after another instance has
// invalidated its tag, deleted it or cleared the pool.
func TestSymfony(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	if out, err := exec.Command("php", "-r", `require "Symfony/Component/Cache/autoload.php"; new Redis();`).CombinedOutput(); err != nil {
		missing(t, "Debian's php-cli, php-redis and php-symfony-cache are required: %v: %s", err, out)
	}
	d := newDeployment(t, suite.Partitions(t, "auto", "16"), "--maxmemory-policy", "volatile-adaptive")
	d.run(folder(t, "symfony_app.php"), nil, "php", "symfony_app.php")
}
