<?php
// The Laravel application of frameworks_test.go, which describes its routes. It is both index.php and artisan.
// The files database.php and cache.php have the manual's settings.
require 'Illuminate/autoload.php';

use Illuminate\Contracts\{Console, Debug, Http, Queue};
use Illuminate\Foundation;
use Illuminate\Support\Facades\{Cache, Route};

class Job implements Queue\ShouldQueue
{
    public function __construct(public string $n)
    {
    }

    public function handle()
    {
        if (file_exists('hold')) {
            file_put_contents('held', "$this->n\n", FILE_APPEND);
        }
        while (file_exists('hold')) {
            usleep(10000);
        }
        file_put_contents('done', "$this->n\n", FILE_APPEND);
    }
}

class Handler extends Foundation\Exceptions\Handler
{
    public function render($request, Throwable $error)
    {
        // phpredis has one exception class. An error from the server starts with its code.
        $disconnected = $error instanceof RedisException && !preg_match('/^[A-Z]{3,} /', $error->getMessage())
            || $error instanceof ErrorException && str_contains($error->getMessage(), 'Redis::');
        return new Illuminate\Http\Response((string) $error, $disconnected ? 503 : 500);
    }
}

$manual = fn ($file) => eval('return [' . file_get_contents($file) . '];');
$app = new Foundation\Application(__DIR__);
$app->singleton(Http\Kernel::class, Foundation\Http\Kernel::class);
$app->singleton(Console\Kernel::class, Foundation\Console\Kernel::class);
$app->singleton(Debug\ExceptionHandler::class, Handler::class);

// These values stand for the files in config/ of a new project, with the redis drivers selected.
$app->instance('config', new Illuminate\Config\Repository([
    'app' => ['providers' => [
        Illuminate\Bus\BusServiceProvider::class,
        Illuminate\Cache\CacheServiceProvider::class,
        Illuminate\Database\DatabaseServiceProvider::class,
        Illuminate\Filesystem\FilesystemServiceProvider::class,
        Illuminate\Queue\QueueServiceProvider::class,
        Illuminate\Redis\RedisServiceProvider::class,
        Illuminate\Session\SessionServiceProvider::class,
        Illuminate\View\ViewServiceProvider::class,
        Foundation\Providers\ConsoleSupportServiceProvider::class,
    ]],
    'database' => $manual('database.php'),
    'cache' => ['default' => 'redis', 'prefix' => 'laravel_cache', 'stores' => $manual('cache.php')],
    'session' => ['driver' => 'redis', 'connection' => null, 'lifetime' => 120, 'expire_on_close' => false,
        'lottery' => [2, 100], 'cookie' => 'laravel_session', 'path' => '/', 'domain' => null],
    'queue' => ['default' => 'redis', 'failed' => ['driver' => 'null'], 'connections' => [
        'redis' => ['driver' => 'redis', 'connection' => 'default', 'queue' => env('APP'), 'retry_after' => 90],
    ]],
    'logging' => ['default' => 'errorlog', 'channels' => ['errorlog' => ['driver' => 'errorlog']]],
    'view' => ['paths' => [], 'compiled' => __DIR__],
]));
$app['env'] = 'production';
is_dir('bootstrap/cache') || @mkdir('bootstrap/cache', recursive: true);
$app->bootstrapWith([
    Foundation\Bootstrap\HandleExceptions::class,
    Foundation\Bootstrap\RegisterFacades::class,
    Foundation\Bootstrap\SetRequestForConsole::class,
    Foundation\Bootstrap\RegisterProviders::class,
    Foundation\Bootstrap\BootProviders::class,
]);

if (PHP_SAPI === 'cli') {
    exit($app->make(Console\Kernel::class)->handle(new Symfony\Component\Console\Input\ArgvInput));
}

Route::middleware(Illuminate\Session\Middleware\StartSession::class)->group(function () {
    Route::get('login', fn () => session(['user' => request('n')]));
    Route::get('user', fn () => session('user', ''));
});
Route::get('enqueue', fn () => Illuminate\Support\Facades\Queue::push(new Job(request('n'))));
Route::get('has', fn () => json_encode(Cache::has(request('n') . ':0')));
Route::get('clear', fn () => json_encode(Cache::flush()));
Route::get('lock', fn () => json_encode(Cache::lock('lock:' . request('n'), 3600)->get()));
// Reports whether a tagged entry exists before and after the flush of its tag, and whether one with another tag does.
Route::get('tags', function () {
    [$news, $sport] = [Cache::tags(['pages', 'news']), Cache::tags(['pages', 'sport'])];
    $news->put(request('n'), 'text', 3600);
    $sport->forever(request('n'), 'text');
    $before = $news->has(request('n'));
    Cache::tags('news')->flush();
    return json_encode([$before, $news->has(request('n')), $sport->has(request('n'))]);
});
Route::get('fill', function () {
    foreach (range(0, 31) as $i) {
        Cache::put(request('n') . ":$i", random_bytes(15000), 3600) || throw new Exception('the cache refused an entry');
    }
});
$app->make(Http\Kernel::class)->handle(Illuminate\Http\Request::capture())->send();
