// Package command defines what a command is: one row ([Spec]) in a table gives its name, arity, flags and keys, and one
// function executes it on a shard's state, which it reads and writes through a [Tx]. An [Operation] is a command whose
// arguments were checked; a [Reply] is its result. Both have a binary form of limited size, because nodes send them to
// each other.
//
// The table also decides which shard an operation is for, how the replies of several shards are joined and which
// commands go through the log. COMMAND and its documentation, docs/reference/commands.md and the comparison with
// Redis are generated from it.
//
// Other packages encode replies for clients (resp, server) and implement Tx (kv).
//
// This package implements no command. Those of data types are below package datatype, and all others below this one.
// Package catalog lists them and calls [Install]. In a program that does not import it, every use of the table panics.
//
// # Concurrency
//
// The table is immutable. Operations and replies are plain values that belong to whoever holds them.
package command
