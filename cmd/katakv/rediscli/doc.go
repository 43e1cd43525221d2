// Package rediscli is the substitute for redis-cli and valkey-cli in the container images.
//
// It covers what health checks, scripts and simple interactive work need. For those, its exit codes and the text on
// standard output and standard error equal the original's. In particular, an error reply such as NOAUTH or LOADING is
// printed on standard output and is no failure, unless -e is given. Other modes, such as --pipe and --cluster, are
// rejected as unknown options.
//
// # Concurrency
//
// [Run] starts one goroutine, which is left behind if the context ends while it reads. The process then exits.
package rediscli
