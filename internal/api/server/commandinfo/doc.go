// Package commandinfo describes the command table to clients: COMMAND with its subcommands, and the HELP subcommands.
//
// # Concurrency
//
// The package has no state.
package commandinfo
