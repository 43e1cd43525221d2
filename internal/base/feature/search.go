package feature

// IndexTransfer lets a replica copy a search index from another replica instead of building it.
const IndexTransfer = Level13

// IndexAudit adds to a replica's audit checksum whether its search indexes were damaged.
const IndexAudit = Level13

// TextRules lets a search index have Unicode's rules for words and case.
const TextRules = Level13

// SearchDialect adds the default dialect of search queries to the cluster map.
const SearchDialect = Level13

// NarrowVectors lets a search index have vectors of 8-bit and 16-bit components.
const NarrowVectors = Level13

// HybridSearch lets a node send FT.HYBRID to the shards of other nodes.
const HybridSearch = Level13

// ScriptIndexes lets a node send index definitions along with a script, for FT.INFO.
const ScriptIndexes = Level13

// AggregationColumns lets shards send the stored text of a property along with the value that steps use.
const AggregationColumns = Level13

// Highlighting lets a node send HIGHLIGHT and SUMMARIZE to the shards of other nodes.
const Highlighting = Level13
