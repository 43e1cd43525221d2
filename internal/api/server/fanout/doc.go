// Package fanout answers commands on whole databases, such as SCAN and DBSIZE, by asking the shards and combining
// their replies. That includes the internal databases of SCRIPT and FUNCTION.
//
// # Concurrency
//
// Connections share a Port. A Database belongs to one command.
package fanout
