// Package startupserver answers Redis clients while a node loads data and cannot serve commands yet.
//
// As in Redis, a client can complete its handshake and read INFO, which reports loading:1. Every other command gets the
// error LOADING, on which clients wait and retry. When loading ends the connections are closed, and clients reconnect
// to the real server.
//
// # Concurrency
//
// [Serve] runs one goroutine for each connection, and waits for all of them before it returns.
package startupserver
