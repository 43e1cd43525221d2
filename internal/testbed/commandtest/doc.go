// Package commandtest executes commands on a shard in memory that enforces the contract of command.Tx, and compares
// their replies with those of Redis.
//
// # Concurrency
//
// A Store belongs to one test.
package commandtest

import _ "github.com/katakv/katakv/internal/store/command/catalog" // installs the command table
