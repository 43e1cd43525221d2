package datadir

import (
	"path/filepath"
	"time"

	"github.com/katakv/katakv/internal/store/disk"
)

// place is where a node has stopped. A copy of the data directory has another marker, and a moved one another parent.
type place struct {
	// Marker is the name of the file RUN-*, and Inode its state after the stop.
	Marker string      `json:"marker"`
	Inode  disk.Inode  `json:"inode"`
	Parent disk.FileID `json:"parent"`
}

// readPlace returns the present place of the directory, by one of its markers.
func (d *Dir) readPlace(marker string) (place, error) {
	inode, err := disk.ReadInode(d.file(marker))
	if err != nil {
		return place{}, err
	}
	// Join would remove the dots. The parent may be inaccessible, and then stays unknown.
	parent, _ := disk.ReadInode(d.path + string(filepath.Separator) + "..")
	return place{Marker: marker, Inode: inode, Parent: parent.ID}, nil
}

// Arrival says since when the data of a stopped node has been where it is. It tells a file that the operator has put
// beside the data from one that was there before the data was restored or moved. The zero value precedes no file.
type Arrival struct {
	// since is the time of the stop, or of the latest copy, move or change of attributes.
	since time.Time
	// InPlace is set if there is evidence that the data is neither a copy nor in another directory than at the stop.
	InPlace bool
	// touched is set if the marker has changed since the stop, by a copy or by chown -R.
	touched bool
}

// ReadArrival returns the arrival of the data in a directory, or the zero value unless its node has stopped cleanly.
// Call it before the owner of the directory is changed.
func ReadArrival(path string) Arrival {
	d := &Dir{path: path}
	if d.readIdentity() != nil {
		return Arrival{}
	}
	stop := d.readStop()
	if stop == nil {
		return Arrival{}
	}
	then := stop.Place
	legacy := then.Marker == "" // releases before 0.8.0 record no place
	if legacy {
		then.Marker = stoppedName
	}
	now, err := d.readPlace(then.Marker)
	if err != nil {
		return Arrival{}
	}
	a := Arrival{
		since:   now.Inode.Changed,
		touched: !legacy && !now.Inode.Changed.Equal(then.Inode.Changed),
	}
	// Moving a directory sets only its own ctime. So does unpacking a copy over it, which leaves a second marker.
	dir, err := disk.ReadInode(path)
	moved := err == nil && dir.Changed.After(dir.Modified) && len(d.runMarkers()) == 1
	if moved && dir.Changed.After(a.since) {
		a.since = dir.Changed
	}
	// Inode numbers count only together with a birth time: see [disk.FileID].
	sameInodes := now.Inode.ID == then.Inode.ID && now.Parent == then.Parent && now.Inode.ID.Born != 0
	undisturbed := !legacy && !a.touched && !moved && now.Parent.Born == then.Parent.Born
	a.InPlace = sameInodes || undisturbed
	return a
}

// Precedes reports whether there is evidence that a file, which the node does not know, has arrived after the data.
// File times are coarse, so an equal time counts as later.
func (a Arrival) Precedes(file disk.Inode) bool {
	switch {
	case a.since.IsZero():
		return false
	case !a.touched:
		return !file.Changed.Before(a.since)
	case a.InPlace: // chown -R has set all ctimes, but the node would have seen an earlier file
		return true
	}
	// A copy may have been followed by chown -R, so the file's ctime says nothing.
	return !file.Modified.Before(a.since) || file.ID.Born >= a.since.UnixNano()
}
