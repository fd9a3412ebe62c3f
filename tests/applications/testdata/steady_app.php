<?php
// Replays the requests that steady_test.go wrote to plan.json through the tagged caches of Symfony and Laravel.
// It prints the outcome of each: hit, stale, miss or invalidated.

require 'Symfony/Component/Cache/autoload.php';
require 'Illuminate/autoload.php';

use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;

// Symfony logs most errors and treats them as cache misses. This logger keeps them visible.
class ThrowingLogger extends Psr\Log\AbstractLogger
{
    public function log($level, $message, array $context = []): void
    {
        throw $context['exception'] ?? new RuntimeException($message);
    }
}

class SymfonyPages
{
    private RedisTagAwareAdapter $pool;

    public function __construct()
    {
        $url = sprintf('rediss://%s@%s/1', getenv('REDIS_PASSWORD'), getenv('REDIS'));
        $this->pool = new RedisTagAwareAdapter(RedisTagAwareAdapter::createConnection($url), 'symfony');
        $this->pool->setLogger(new ThrowingLogger());
    }

    public function remember(string $name, array $tags, Closure $render): string
    {
        $item = $this->pool->getItem($name);
        if (!$item->isHit()) {
            $this->pool->save($item->set($render())->tag($tags)) || throw new RuntimeException('the page was not saved');
        }

        return $item->get();
    }

    public function invalidate(string $tag): void
    {
        $this->pool->invalidateTags([$tag]) || throw new RuntimeException('the tag was not invalidated');
    }
}

class LaravelPages
{
    private Illuminate\Cache\Repository $cache;

    // The file database.php has the manual's settings.
    public function __construct()
    {
        putenv(sprintf('REDIS_URL=rediss://:%s@%s', getenv('REDIS_PASSWORD'), getenv('REDIS')));
        $settings = eval('return [' . file_get_contents('database.php') . ']["redis"];');
        $redis = new Illuminate\Redis\RedisManager(new Illuminate\Container\Container(), $settings['client'], $settings);
        $this->cache = new Illuminate\Cache\Repository(new Illuminate\Cache\RedisStore($redis, 'laravel', 'cache'));
    }

    public function remember(string $name, array $tags, Closure $render): string
    {
        return $this->cache->tags($tags)->remember($name, 3600, $render);
    }

    public function invalidate(string $tag): void
    {
        $this->cache->tags($tag)->flush();
    }
}

$plan = json_decode(file_get_contents('plan.json'));
$caches = ['Symfony' => new SymfonyPages(), 'Laravel' => new LaravelPages()];
$versions = [];
$interval = 1e9 * $plan->seconds / count($plan->requests);
$due = hrtime(true);

foreach ($plan->requests as $request) {
    // After a stall, the requests catch up by at most 0.1 s, because a burst would shorten a turnover.
    $due = max($due + $interval, hrtime(true) - 1e8);
    usleep((int) max(($due - hrtime(true)) / 1000, 0));

    $cache = $caches[$request->framework];
    $section = "section$request->section";
    $versions[$section] ??= 0;
    if ($request->invalidate) {
        ++$versions[$section];
        $cache->invalidate($section);
        echo "invalidated\n";
        continue;
    }

    $current = str_pad("page $request->page, version $versions[$section]", $plan->body_size);
    $outcome = 'hit';
    $render = function () use ($current, &$outcome) {
        $outcome = 'miss';

        return $current;
    };
    $body = $cache->remember(str_pad("page$request->page", $plan->name_size, '_'), ["page$request->page", $section], $render);
    echo $body === $current ? $outcome : 'stale', "\n";
}
