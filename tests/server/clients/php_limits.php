<?php
// Drives Laravel's cache, rate limiter and lock, through phpredis. See ../test_frameworks.py.
use Illuminate\Cache\{RateLimiter, RedisStore, Repository};
use Illuminate\Container\Container;
use Illuminate\Redis\RedisManager;

foreach (['Cache', 'Container', 'Redis'] as $part) {
    if (!extension_loaded('redis') || !@include_once "Illuminate/$part/autoload.php") exit(77);
}

function say($text) {
    echo "$text\n";
    fgets(STDIN);
}

function check($holds) {
    if (!$holds) throw new Exception('a check failed');
}

$redis = new RedisManager(new Container, 'phpredis', ['default' => ['host' => '127.0.0.1', 'port' => (int) $argv[2]]]);
$cache = new Repository(new RedisStore($redis, 'app'));
$attempts = range(1, 60);
// If another process has created the counter, a `hit` that counts 1 writes that 1 again by a plain SETEX. That undoes
// concurrent hits with Redis too, so the counter begins at 1 here.
if ($argv[1] === 'laravel limiter') $cache->add('user', 1, 3600);
say('ready');
if ($argv[1] === 'laravel limiter') {
    // `attempt` reads the count before it adds to it, so it admits too many concurrent requests with Redis too.
    $limiter = new RateLimiter($cache);
    say(count(array_filter($attempts, fn () => $limiter->hit('user', 3600) - 1 <= 100)));
    check($limiter->tooManyAttempts('user', 100) && $limiter->availableIn('user') > 3000);
    $name = 'alone' . getmypid();
    check(count(array_filter($attempts, fn () => $limiter->attempt($name, 3, fn () => true))) === 3);
} elseif ($argv[1] === 'laravel lock') {
    $held = array_filter(array_map(fn ($i) => $cache->lock("job:$i", 600), $attempts), fn ($lock) => $lock->get());
    say(count($held));
    foreach ($held as $lock) check($lock->release());
} else {
    say(count(array_filter($attempts, fn ($i) => $cache->add("page:$i", ['id' => $i], 600))));
    check($cache->many(['page:1', 'none']) === ['page:1' => ['id' => 1], 'none' => null]);
    $name = 'own' . getmypid();
    check($cache->remember($name, 600, fn () => 5) === 5 && $cache->increment($name) === 6 && $cache->forget($name));
}
