// Package logical translates stored bytes into the keys and values that clients know (logical decoding). It turns log
// entries into [Changes] for change data capture and into [Patches] for standby clusters, and a shard's whole state
// into an [Export] for backups or into [CopyPatches] for the base copy of a standby.
//
// # Concurrency
//
// Functions may run on any goroutine. An Export is for one goroutine at a time.
package logical
