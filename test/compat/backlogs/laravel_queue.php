<?php
// See backlogs_test.go for what a program does.
require 'Illuminate/Queue/autoload.php';

$setup = json_decode($argv[1], true);
$manager = new Illuminate\Queue\Capsule\Manager();
$container = $manager->getContainer();
$container['redis'] = new Illuminate\Redis\RedisManager($container, 'phpredis', ['default' => $setup]);
$manager->addConnection(['driver' => 'redis', 'connection' => 'default', 'queue' => $setup['queue'], 'retry_after' => 90]);
$queue = $manager->getConnection();

echo match ($setup['operation']) {
    'pop' => $queue->pop()->attempts(),
    'clear' => $queue->clear($setup['queue']),
};
