<?php
// Appends numbers to a list through Sentinel, and prints each number that was acknowledged.
error_reporting(E_ALL & ~E_DEPRECATED);
require 'Predis/autoload.php';

$timeouts = ['timeout' => 1, 'read_write_timeout' => 1];
$sentinels = array_map(fn ($addr) => "tcp://$addr?" . http_build_query($timeouts), explode(',', getenv('SENTINELS')));
$client = new Predis\Client($sentinels, ['replication' => 'sentinel', 'service' => 'mymaster', 'parameters' => $timeouts]);
for ($n = 0; ; $n++) {
    try {
        $client->rpush('Predis', [$n]);
        echo "$n\n";
    } catch (Predis\PredisException $error) {
        fwrite(STDERR, $error->getMessage() . "\n");
    }
    usleep(20000);
}
