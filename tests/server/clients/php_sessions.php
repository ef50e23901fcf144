<?php
// Makes requests of one user through phpredis' session handler, with locking. See ../test_frameworks.py.
if (!extension_loaded('redis')) exit(77);
$settings = ['session.save_handler' => 'redis', 'session.save_path' => "tcp://127.0.0.1:$argv[2]",
    'session.use_cookies' => 0, 'session.cache_limiter' => '', 'redis.session.locking_enabled' => 1,
    'redis.session.lock_retries' => -1, 'redis.session.lock_wait_time' => 1000, 'redis.session.lock_expire' => 60];
foreach ($settings as $name => $value) ini_set($name, $value);

// PHP starts no session after it has printed, so the answers bypass its output.
function say($text) {
    fwrite(STDOUT, "$text\n");
    fgets(STDIN);
}

say('ready');
$seen = 0;
for ($request = 0; $request < 20; ++$request) {
    session_id('4f1c');
    if (!session_start()) throw new Exception('the session did not start');
    $_SESSION['count'] = ($_SESSION['count'] ?? 0) + 1;
    $seen += $_SESSION['count'];
    session_write_close();
}
say($seen);
