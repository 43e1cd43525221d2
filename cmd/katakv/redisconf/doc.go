// Package redisconf reads the command line and the configuration files of redis-server and valkey-server, and the
// variables of Redis Stack.
//
// [Load] returns one validated [Config]. A table assigns each directive of Redis and Valkey to one of three classes:
// honored directives set a field of the Config, irrelevant ones are listed in [Config.Ignored], and unsupported ones
// are errors that name the alternative. A directive that restricts access is never irrelevant. An unknown directive is
// an error, since it might restrict access, so a new one of Redis stops the start until the table has it.
// TestDirectivesOfRealServers compares the table with each reference server. The table also generates the list in
// docs/reference/redis-server.md.
//
// Errors name the file and line, and never contain a password.
//
// # How the configuration is applied
//
// 'katakv redis-server' runs from Redis's own configuration, because a line that is forgotten in a manual translation
// can open the server.
//
//   - The configuration is the source of truth. Under 'katakv serve', users and limits in the cluster map outlive their
//     settings. Here each start replaces them before a port serves, so deleting a line revokes the access. Users that
//     exist only in the cluster map are lost, as in Redis.
//   - No other port is open, because the peer, HTTP and cluster ports would bypass bind, tls-port and socket
//     permissions. So the console needs KATAKV_HTTP_LISTEN and a restart.
//   - Protected mode is Redis's. That of 'katakv serve' refuses only users without a password who may do everything,
//     and would admit remote clients that Redis refuses.
//   - Renamed commands are translated where a name is parsed: at the port, and in scripts, which receive the renames
//     with the user's rules. HTTP has no names, so its users lose the permission. Expressing renames as ACL rules alone
//     would slow every command, and would show in ACL LIST.
//   - A separate responder replies -LOADING, because the node does not exist until the data is adopted. Its connections
//     close when the node starts.
//
// # Concurrency
//
// Package config may override fields of a Config after Load. It does not change once the node starts, so any goroutine
// may then read it.
package redisconf
