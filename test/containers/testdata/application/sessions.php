<?php
// Creates PHP sessions, each on a new connection as in a web request. See program in workload_test.go.
ini_set('session.save_handler', 'redis');
ini_set('session.save_path', 'tcp://redis:6379?auth=secret');

// A failed write is only a warning.
set_error_handler(function (int $level, string $message) use (&$problem): void {
    $problem = $message;
});

for ($number = 1; ; $number++) {
    $problem = null;
    try {
        session_id((string) $number);
        if (!session_start()) {
            throw new RuntimeException($problem ?? 'no session');
        }
        $_SESSION['user'] = 'alice';
        session_write_close();
    } catch (Throwable $error) {
        $problem = $error->getMessage();
        session_abort();
    }
    fwrite(STDOUT, $problem === null ? "acknowledged $number\ndone $number\n" : "error $problem\n");
    usleep(100000);
}
