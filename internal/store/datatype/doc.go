// Package datatype has what the commands of several data types share. Each type is a package below it, which exports a
// [command.DataType] for package catalog to list.
//
// # Concurrency
//
// Package state is immutable after initialization.
package datatype
