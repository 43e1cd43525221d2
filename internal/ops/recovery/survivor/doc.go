// Package survivor reads and rebuilds the data directory of a stopped node, for a cluster that has lost the majority of
// its disks. [Inspect] reports what a directory holds. [Apply] changes it as a recovery.Plan says.
// [CheckStopped] verifies that the nodes which the plan removes are not running.
//
// # After a crash
//
// Inspect and Apply work on a copy of the state in the same directory: tables are linked instead of copied, and the
// logs are applied to them.
//
// Inspect deletes the copy, so the directory stays as it was. Apply turns the copy into the new state. Once
// that is durable, it replaces the old state, which is kept (datadir.Rebuild). If Apply is called again after a crash,
// it starts anew or continues; after it has finished, it reports that.
//
// # Concurrency
//
// Inspect and Apply lock the directory. They fail if a node is running there.
//
// # Left to others
//
// Package recovery decides what to do with the reports.
package survivor
