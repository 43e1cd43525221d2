package redisfiles

import (
	"encoding/json"
	"path/filepath"
	"slices"

	"github.com/katakv/katakv/internal/store/disk"
)

// Record is what a node knows about Redis's files: the file ADOPTED. A data directory without one knows none.
type Record struct {
	// Adopted are the files that the data was loaded from, and Declined those that the user has chosen not to load.
	// Both are forgotten once a snapshot has replaced them, so that putting them back is a restore. Declined ones are
	// also forgotten by a start that does not find them.
	Adopted  []Fingerprint `json:"adopted"`
	Declined []Fingerprint `json:"declined,omitempty"`
	// Ignored is an RDB file beside the AOF that is in use.
	Ignored []Fingerprint `json:"ignored,omitempty"`
	// Snapshots are the node's own files. Each is recorded before it gets its name. A restore forgets those that are
	// gone, since they belong to the replaced data.
	Snapshots []Fingerprint `json:"snapshots,omitempty"`
	// Latest is the hash of the last complete snapshot, and Sequence the number of those that were begun.
	Latest   string `json:"latest,omitempty"`
	Sequence int64  `json:"sequence,omitempty"`
	// Watched are the paths of the RDB file and of the AOF, if it is in use, at which the last start has seen no other
	// files than the above. They are relative to the data directory.
	Watched []string `json:"watched,omitempty"`
	// Valkey is set if the data came from Valkey.
	Valkey bool `json:"valkey,omitempty"`
	// Indexes are the names of the search indexes in the last snapshot, which Redis drops.
	Indexes []string `json:"indexes,omitempty"`
	// Kept are the files below OriginalsName, the oldest first.
	Kept []Kept `json:"kept,omitempty"`
	// Chosen is the last choice of the operator that was carried out.
	Chosen string `json:"chosen,omitempty"`
	// Server is the one that has last started with the data. It is zero in the records of releases before 0.8.0.
	Server Server `json:"server,omitzero"`
}

// Server tells apart the servers that share Redis's dir.
type Server struct {
	DBFilename string `json:"dbfilename"`
	// Listeners are the addresses of its plain port.
	Listeners string `json:"listeners"`
	// Directory is the name of its data directory, which a copy that is put aside does not have.
	Directory string `json:"directory"`
}

// ParseRecord decodes [Record.String]. An empty text is an empty record.
func ParseRecord(text string) (record Record, err error) {
	if text != "" {
		err = json.Unmarshal([]byte(text), &record)
	}
	return record, err
}

// String returns the record as JSON.
func (r Record) String() string {
	if r.Adopted == nil {
		r.Adopted = []Fingerprint{}
	}
	text, _ := json.MarshalIndent(r, "", "  ") // strings, numbers and times always encode
	return string(text) + "\n"
}

// All returns every recorded file.
func (r Record) All() []Fingerprint {
	return slices.Concat(r.Adopted, r.Declined, r.Ignored, r.Snapshots)
}

// IsSnapshot reports whether the node has written a file. The name counts too: the base of an older AOF that the user
// copies to the RDB file is a restore.
func (r Record) IsSnapshot(f Fingerprint) bool {
	return slices.ContainsFunc(r.Snapshots, f.isSameSnapshot)
}

// DBFilename returns that of the last start, or "" if it is unknown.
func (r Record) DBFilename() string {
	if len(r.Watched) == 0 {
		return ""
	}
	return filepath.Base(r.Watched[0])
}

// FollowRename makes the last start's RDB snapshot known under the present dbfilename too, since the file may have
// been moved or copied there.
func (r *Record) FollowRename(dbFilename string) {
	for _, f := range r.Snapshots {
		wasRDB := f.Name == r.DBFilename()
		f.Name = dbFilename
		if wasRDB && !r.IsSnapshot(f) {
			r.Snapshots = append(r.Snapshots, f)
		}
	}
}

// FollowCopy forgets the inodes of snapshots that are older than the data directory. That directory is then a copy, so
// copies of the snapshots are still the node's own.
func (r *Record) FollowCopy(dataDir disk.FileID) {
	for i, f := range r.Snapshots {
		if f.ID.Born < dataDir.Born {
			r.Snapshots[i].ID = disk.FileID{}
		}
	}
}

// WithoutGone returns the recorded files, except those that are not among the present ones, which a start with these
// settings has found. An AOF that is not in use counts as present.
func WithoutGone(recorded, present []Fingerprint, s Settings) []Fingerprint {
	seen := Selection{RDB: true, AOF: s.AppendOnly}
	var kept []Fingerprint
	for _, f := range recorded {
		hasSameData := func(other Fingerprint) bool {
			return other.SHA256 == f.SHA256 && s.isAOF(other) == s.isAOF(f)
		}
		if !s.selects(seen, f) || slices.ContainsFunc(present, hasSameData) {
			kept = append(kept, f)
		}
	}
	return kept
}

// Foreign returns those of the files that are not a snapshot.
func (r Record) Foreign(files []Fingerprint) []Fingerprint {
	return slices.DeleteFunc(slices.Clone(files), r.IsSnapshot)
}

// Own returns those of the files that are a snapshot.
func (r Record) Own(files []Fingerprint) []Fingerprint {
	return slices.DeleteFunc(slices.Clone(files), func(f Fingerprint) bool { return !r.IsSnapshot(f) })
}

// Unknown returns those of the files that are neither a snapshot, adopted nor declined.
func (r Record) Unknown(files []Fingerprint) []Fingerprint {
	return r.Foreign(Except(files, slices.Concat(r.Adopted, r.Declined)))
}

// AreLatest reports whether the files hold the last snapshot, or before the first one, what was adopted.
func (r Record) AreLatest(files []Fingerprint) bool {
	if r.Latest == "" {
		return len(Except(files, r.Adopted))+len(Except(r.Adopted, files)) == 0
	}
	return len(files) > 0 && files[0].SHA256 == r.Latest && len(Except(files[1:], nil)) == 0
}

// Except returns the files that are not empty and whose hash is not among the others. Names and times are not compared,
// and empty files are skipped, because Redis 7 moves an old AOF and adds an empty file without changing the data.
func Except(files, others []Fingerprint) []Fingerprint {
	return slices.DeleteFunc(slices.Clone(files), func(f Fingerprint) bool {
		return f.Size == 0 || slices.ContainsFunc(others, func(o Fingerprint) bool { return o.SHA256 == f.SHA256 })
	})
}

// Hashes returns the hashes of the files that are not empty, in order.
func Hashes(files []Fingerprint) (hashes []string) {
	for _, f := range Except(files, nil) {
		hashes = append(hashes, f.SHA256)
	}
	return hashes
}

// SameData reports whether two lists of files have the same contents.
func SameData(a, b []Fingerprint) bool { return slices.Equal(Hashes(a), Hashes(b)) }
