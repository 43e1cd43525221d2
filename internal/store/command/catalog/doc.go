// Package catalog lists all data types and command families, and installs the command table when it is imported. It
// also has the rows of the commands that the server answers without a shard.
//
// # Concurrency
//
// Package state is immutable after initialization.
package catalog
