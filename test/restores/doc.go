// Package restores does to the volume of `katakv redis-server` what operators do in a hurry, and checks that no backup
// is lost. [TestOperators] draws whole sequences, with a real Redis as the reference.
//
// # Concurrency
//
// Tests may run side by side.
package restores
