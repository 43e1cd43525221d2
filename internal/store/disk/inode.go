package disk

import (
	"io/fs"
	"time"

	"golang.org/x/sys/unix"
)

// Inode is what a file system knows of the history of a file.
type Inode struct {
	ID FileID `json:"id"`
	// Modified is the mtime, which a copy may preserve. Changed is the ctime, which no program can set: it also follows
	// renames, links, and changes of the owner or mode.
	Modified time.Time `json:"modified"`
	Changed  time.Time `json:"changed"`
}

// FileID tells a file from its copies. It survives a rename within the file system.
type FileID struct {
	// Number alone proves nothing across starts. gVisor and some FUSE file systems count anew at each mount, so a file
	// can have another number, and another file the same.
	Number uint64 `json:"number,string"`
	// Born is the time of creation in nanoseconds since 1970, or zero if that is unknown. Numbers are reused at once.
	Born int64 `json:"born,string"`
}

// ReadInode returns the inode at a path. It follows symbolic links.
func ReadInode(path string) (Inode, error) {
	var s unix.Stat_t
	err := unix.Stat(path, &s)
	if err != nil {
		return Inode{}, &fs.PathError{Op: "stat", Path: path, Err: err}
	}
	return Inode{
		ID:       FileID{Number: s.Ino, Born: birthTime(path)},
		Modified: time.Unix(s.Mtim.Unix()).UTC(), Changed: time.Unix(s.Ctim.Unix()).UTC(),
	}, nil
}
