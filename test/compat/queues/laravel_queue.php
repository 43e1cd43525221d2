<?php
// Laravel's queue: inFlight workers, each a process as `artisan queue:work` runs it. See queues_test.go for what a program does.
require 'Illuminate/Events/autoload.php';
require 'Illuminate/Queue/autoload.php';

use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Queue\Capsule\Manager as Queue;
use Illuminate\Queue\{Worker, WorkerOptions};

function reportEvent(string $event, $what): void
{
    echo json_encode(['event' => $event, 'id' => (string) $what]) . "\n";
}

function addOne(array $data): void
{
    for (;; usleep(50000)) {
        try {
            reportEvent('added', Queue::push(SendMail::class, $data));
            return;
        } catch (Throwable $error) {
            reportEvent('error', $error->getMessage());
        }
    }
}

class SendMail
{
    public function fire($job, array $data): void
    {
        reportEvent('done', $job->getJobId());
        addOne($data);
        $job->delete();
    }
}

class Reporter implements ExceptionHandler
{
    public function report(Throwable $e) { reportEvent('error', $e->getMessage()); }
    public function shouldReport(Throwable $e) { return true; }
    public function render($request, Throwable $e) {}
    public function renderForConsole($output, Throwable $e) {}
}

$setup = json_decode($argv[1], true);
$queue = new Queue();
$container = $queue->getContainer();
$container['redis'] = new Illuminate\Redis\RedisManager($container, 'phpredis', ['default' => $setup]);
$events = new Illuminate\Events\Dispatcher($container);
$container->instance(Illuminate\Contracts\Events\Dispatcher::class, $events);
// The values of Laravel's config/queue.php.
$queue->addConnection(['driver' => 'redis', 'connection' => 'default', 'queue' => $setup['queue'], 'retry_after' => 90, 'block_for' => null]);
$queue->setAsGlobal();

if ($setup['inFlight'] === 0) {
    addOne(['to' => 'alice@example.com']);
    exit;
}
$workers = [];
while (count($workers) < $setup['inFlight']) {
    if (($workers[] = pcntl_fork()) === 0) {
        $worker = new Worker($queue->getQueueManager(), $events, new Reporter(), fn () => false);
        exit($worker->daemon('default', $setup['queue'], new WorkerOptions()));
    }
}
pcntl_async_signals(true);
pcntl_signal(SIGTERM, fn () => array_map(fn ($pid) => posix_kill($pid, SIGTERM), $workers), false);
while (pcntl_wait($status) > 0 || pcntl_get_last_error() === PCNTL_EINTR);
