// Package certdir keeps a certificate authority and the certificates that it issues in a directory.
//
// # Concurrency
//
// One goroutine at a time may write to a directory.
package certdir
