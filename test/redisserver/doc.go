// Package redisserver runs the real binary as redis-server, and checks the effect of the directives on real clients.
//
// # Concurrency
//
// Tests may run side by side.
package redisserver
