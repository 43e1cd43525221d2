package backup

import (
	"context"
	"fmt"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/search/definitions"
)

// Extras are what a cluster has besides keys and settings. They are in the manifest.
type Extras struct {
	// Users have the hashes of their passwords.
	Users []placement.User `json:"users,omitempty"`
	// Scripts are the sources that SCRIPT LOAD has stored.
	Scripts [][]byte `json:"scripts,omitempty"`
	// Functions are all libraries of functions, as FUNCTION DUMP returns them.
	Functions []byte `json:"functions,omitempty"`
	// Indexes are the definitions of search indexes.
	Indexes []definitions.Exported `json:"indexes,omitempty"`
	// SearchDialect is the default dialect that a restore sets, unless it is zero. A manifest has it in its settings.
	SearchDialect placement.SearchDialect `json:"searchDefaultDialect,omitempty"`
	// LeftOut says in one sentence each what is missing, and why.
	LeftOut []string `json:"leftOut,omitempty"`
}

// MaxScriptsBytes bounds the scripts in a backup, which are in memory while it is made and read. Clients load scripts
// again that are missing.
const MaxScriptsBytes = 16 << 20

// ExtrasWritten says what became of the [Extras] of a backup.
type ExtrasWritten struct {
	Users   int `json:"users,omitempty"`
	Scripts int `json:"scripts,omitempty"`
	// Libraries is the number of libraries of functions.
	Libraries int `json:"libraries,omitempty"`
	Indexes   int `json:"indexes,omitempty"`
	// LeftOut says in one sentence each what was not written, and why.
	LeftOut []string `json:"leftOut,omitempty"`
}

// Public returns a copy of the manifest without users, scripts, functions and indexes, which not everybody may see.
func (m *Manifest) Public() *Manifest {
	public := *m
	public.Users, public.Scripts, public.Functions, public.Indexes = nil, nil, nil, nil
	return &public
}

// writeExtras restores a backup's users, scripts, function libraries and index definitions. It runs after all keys are
// written, because with users the cluster may start to require a password. A restore of one database writes only that
// database's index definitions, moved to the target database.
func (f *restoreRun) writeExtras(ctx context.Context) error {
	extras := f.manifest.Extras
	if f.options.WithoutUsers {
		extras.Users = nil
	}
	if f.options.One {
		extras = Extras{}
		for _, index := range f.manifest.Indexes {
			if index.Database == f.options.From {
				index.Database = f.options.Into
				extras.Indexes = append(extras.Indexes, index)
			}
		}
	}
	leftOut := f.addDialect(&extras)
	if len(extras.Users)+len(extras.Scripts)+len(extras.Functions)+len(extras.Indexes) == 0 &&
		extras.SearchDialect == 0 {
		f.written.LeftOut = leftOut
		return nil
	}
	written, err := f.target.WriteExtras(ctx, &extras)
	if err != nil {
		return fmt.Errorf("all keys are written; write users, scripts, functions and indexes: %w", err)
	}
	written.LeftOut = append(written.LeftOut, leftOut...)
	f.written.ExtrasWritten = written
	return nil
}

// addDialect adds the backup's default search dialect to extras, if one was set and the target has another. The setting
// applies to all databases, so a restore of one only reports the difference.
func (f *restoreRun) addDialect(extras *Extras) (leftOut []string) {
	switch dialect := f.manifest.Settings.SearchDefaultDialect; {
	case dialect == 0, dialect.String() == f.cluster.Settings.SearchDefaultDialect.String():
	case f.options.One && len(extras.Indexes) == 0:
	case f.options.One:
		return []string{fmt.Sprintf("the default search dialect: run 'katakv set search-default-dialect=%v' "+
			"if queries depend on it", dialect)}
	default:
		extras.SearchDialect = dialect
	}
	return nil
}
