// Package redisconf reads the command line and the configuration files of redis-server and valkey-server, and the
// variables of Redis Stack.
//
// [Load] returns one validated [Config]. A table assigns each directive of Redis and Valkey to one of three
// classes: honored directives set a field of the Config, irrelevant ones are listed in [Config.Ignored], and
// unsupported ones are errors that name the alternative. A directive that restricts access is never irrelevant. The
// same table generates the list in docs/reference/redis-server.md.
//
// Errors name the file and line, and never contain a password.
//
// # Concurrency
//
// Package config may override fields of a Config after Load. It does not change once the node starts, so any goroutine
// may then read it.
package redisconf
