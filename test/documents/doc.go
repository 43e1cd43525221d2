// Package documents tests the JSON commands on real clusters. No Redis with the JSON module is available as an oracle,
// so the tests use the behavior that Redis documents, and a model that shares no code with the product.
//
// # Concurrency
//
// There are only tests. Each has a cluster to itself while it runs.
package documents
