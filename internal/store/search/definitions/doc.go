// Package definitions keeps the definitions and aliases of all search indexes in one replicated hash. A [Catalog] is a
// copy of it, and an [Edit] changes it by compare-and-swap. Package queries has the reasons.
//
//	field                       value
//	'i' database (1 B) name     ID (uvarint), then the arguments of FT.CREATE, each after its length
//	'p' database (1 B) name     the same for the previous definition, while an altered index is rebuilt
//	'a' database (1 B) alias    'i' database (1 B) name
//
// # Concurrency
//
// The package is pure. A Catalog is immutable. It reaches the cluster only through an [Ask], which may block.
package definitions
