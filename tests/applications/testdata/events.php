<?php
// The phpredis programs of TestEvents. shop_test.go describes their roles and their output.

function connect(): Redis
{
    $url = parse_url(getenv('REDIS'));
    $redis = new Redis();
    $redis->connect("tls://{$url['host']}", $url['port']);
    $redis->auth([$url['user'], $url['pass']]);
    return $redis;
}

// persist replaces the client after an error, as the next request of a PHP application would.
function persist(?Redis &$redis, callable $action): void
{
    for (;; usleep(200_000)) {
        try {
            $action($redis ??= connect());
            return;
        } catch (RedisException $e) {
            echo "error {$e->getMessage()}\n";
            $redis = null;
        }
    }
}

// phpredis reports some errors by returning false.
function must(Redis $redis, mixed $reply): mixed
{
    return $reply !== false ? $reply : throw new RedisException($redis->getLastError() ?? 'no reply');
}

function update(?Redis &$redis, string $key, callable $change): void
{
    persist($redis, function (Redis $redis) use ($key, $change) {
        do {
            must($redis, $redis->watch($key));
            $value = $change(must($redis, $redis->get($key)));
        } while (!$redis->multi()->set($key, $value)->exec());
    });
}

function takeOrders(): void
{
    for ($n = 0; !file_exists('commit'); usleep(300_000)) {
        if (file_exists('pause')) {
            echo "paused\n";
            continue;
        }
        $n++;
        persist($redis, fn ($r) => must($r, $r->set("php:order:$n", 'pending')));
        update($redis, "php:order:$n", fn () => 'paid');
        persist($redis, fn ($r) => must($r, $r->lPush('php:jobs', $n)));
        echo "ordered $n\n";
    }
}

switch ($argv[1]) {
    case 'transaction':
        update($redis, 'php:balance', function ($balance) {
            takeOrders();
            return $balance - 30;
        });
        echo "committed\n";
        sleep(3600);
        break;
    case 'subscriber':
        // phpredis does not report that it has subscribed. PING shows that the node is serving.
        $redis = connect();
        must($redis, $redis->ping());
        echo "subscribed\n";
        $redis->subscribe(['news'], fn ($_, $channel, $n) => print("message $n\n"));
        break;
    case 'worker':
        for ($redis = connect();;) {
            if ($job = must($redis, $redis->brPop(['php:jobs'], 5))) {
                file_put_contents('done', "$job[1]\n", FILE_APPEND);
            }
        }
}
