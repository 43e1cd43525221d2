package datadir

import "os"

// conflictName is the empty file that says that the node has stopped because a peer had other data.
const conflictName = "CONFLICT"

// RecordConflict durably notes, in a directory with data, that a peer has other data.
func RecordConflict(path string) error {
	return (&Dir{path: path, sync: (*os.File).Sync}).replaceFile(conflictName, nil)
}

// HadConflict reports whether the directory has the note of [RecordConflict].
func HadConflict(path string) bool { return (&Dir{path: path}).has(conflictName) }

// ClearConflict removes the note of [RecordConflict].
func ClearConflict(path string) error {
	return removeEntries(path, func(name string) bool { return name == conflictName })
}
