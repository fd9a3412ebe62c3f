<?php
// Each round saves tagged items through one node, removes them through a second and reads them
// through a third. deployment_test.go describes the protocol.

require 'Symfony/Component/Cache/autoload.php';

use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;

const ITEMS = 20;

class Disconnected extends Exception
{
}

// Symfony logs most errors and treats them as cache misses. This logger keeps them visible.
class ThrowingLogger extends Psr\Log\AbstractLogger
{
    public function log($level, $message, array $context = []): void
    {
        throw $context['exception'] ?? new RuntimeException($message);
    }
}

// Runs $work on a new connection, as a PHP request does. Only instance 0 may lose its connection.
function request(int $instance, string $namespace, callable $work): mixed
{
    $address = explode(',', getenv('REDIS'))[$instance];
    try {
        $url = sprintf(getenv('REDIS_URL') ?: 'redis://%s', $address);
        $pool = new RedisTagAwareAdapter(RedisTagAwareAdapter::createConnection($url), $namespace);
        $pool->setLogger(new ThrowingLogger());
        $result = $work($pool);

        return false !== $result ? $result : throw new RuntimeException('the operation failed');
    } catch (Throwable $e) {
        throw 0 === $instance ? new Disconnected($e->getMessage(), 0, $e) : $e;
    }
}

// Returns the number of hits. An item in $valid may have been evicted, but no other item may exist.
function check(int $instance, string $namespace, array $valid): int
{
    $keys = array_map(fn ($n) => "item$n", range(0, ITEMS - 1));
    $items = request($instance, $namespace, fn ($pool) => iterator_to_array($pool->getItems($keys)));
    $hits = array_filter($items, fn ($item) => $item->isHit());
    foreach ($hits as $key => $item) {
        if ($key !== "item{$item->get()}" || !in_array($item->get(), $valid, true)) {
            throw new LogicException("$namespace:$key is stale or wrong: {$item->get()}");
        }
    }

    return count($hits);
}

// Returns the fraction of the items with another tag that survived the invalidation.
function runRound(int $round): float
{
    [$writer, $remover, $reader] = [$round % 3, ($round + 1) % 3, ($round + 2) % 3];
    $namespace = "round$round";
    request($writer, $namespace, function ($pool) {
        for ($n = 0; $n < ITEMS; ++$n) {
            $pool->saveDeferred($pool->getItem("item$n")->set($n)->tag(['all', $n % 2 ? 'odd' : 'even']));
        }

        return $pool->commit();
    });
    check($reader, $namespace, range(0, ITEMS - 1));
    request($remover, $namespace, fn ($pool) => $pool->invalidateTags(['even']));
    $hits = check($reader, $namespace, range(1, ITEMS - 1, 2));
    request($remover, $namespace, fn ($pool) => $pool->deleteItems(['item1', 'item3']));
    check($reader, $namespace, range(5, ITEMS - 1, 2));
    request($remover, $namespace, fn ($pool) => $pool->clear());
    check($reader, $namespace, []);

    return $hits / (ITEMS / 2);
}

$ratios = [];
$disconnected = false;
for ($round = 0; !file_exists('stop'); ++$round) {
    try {
        $ratios[] = runRound($round);
        file_put_contents('done', "$round\n", FILE_APPEND);
    } catch (Disconnected $e) {
        if ($disconnected && !getenv('REDIS_URL')) {
            throw $e; // behind a forwarder, one kill interrupts at most one request
        }
        $disconnected = true;
    }
}
$ratio = array_sum($ratios) / count($ratios);
printf("%d rounds, hit ratio %.2f\n", count($ratios), $ratio);
exit($ratio > 0.5 ? 0 : 1); // an empty cache would pass all other checks
