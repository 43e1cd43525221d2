// Package redisconf reads the command line and the configuration files of redis-server and valkey-server.
//
// [Load] returns one validated [Config]. A table assigns each directive of Redis 8.8 and Valkey 9 to one of three
// classes: honored directives set a field of the Config, irrelevant ones are listed in [Config.Ignored], and
// unsupported ones are errors that name the alternative. A directive that restricts access is never irrelevant. The
// same table generates the list in docs/redis-server.md.
//
// Errors name the file and line, and never contain a password.
//
// # Concurrency
//
// A Config does not change after Load, so any goroutine may read it.
package redisconf
