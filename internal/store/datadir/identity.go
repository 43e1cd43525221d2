package datadir

// IDENTITY is JSON whose first line has a checksum of the rest:
//
//	+-------------------------+------------------------------------------------------------------+
//	| {\n  "checksum": "        |   "format": 2,\n  "cluster": ... ,\n  "node": ... \n}\n            |
//	| 8 hexadecimal digits ",\n |                                                                  |
//	+-------------------------+------------------------------------------------------------------+
//	| checksumLineBytes       | covered by the checksum, a CRC32C (Castagnoli)                   |
//	+-------------------------+------------------------------------------------------------------+
//
// Every format after the first begins like this, so that damage can be told from a newer format.

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/katakv/katakv"
)

const (
	// formatVersion is the version of the directory's layout. Others are refused.
	formatVersion = 2
	// uncheckedFormat is from before the first release and has no checksum.
	uncheckedFormat = 1

	checksumFormat    = "{\n  \"checksum\": \"%08x\",\n"
	checksumLineBytes = len(checksumFormat) - len("%08x") + 8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Stage is how far a directory is on its way to be part of a cluster.
type Stage string

const (
	// preparing: the initial state is being written. A restart ignores it.
	preparing Stage = "preparing"
	// Prepared is between the two steps of a bootstrap: the node has its place in the cluster, but does not know yet
	// whether all other nodes have theirs. It must not take part before that.
	Prepared Stage = "prepared"
	// Active means that the node takes part in its cluster.
	Active Stage = "active"
	// recovering: a recovery is replacing the old files with those that it has built; see [Rebuild].
	recovering Stage = "recovering"
)

// Identity says which node and cluster a directory belongs to. The zero value belongs to no cluster.
type Identity struct {
	Format  int              `json:"format"`
	Cluster katakv.ClusterID `json:"cluster,string"`
	Node    katakv.NodeID    `json:"node"`
	// Cores is the number of logs. Earlier releases had one for each core, and refuse another number of cores.
	Cores int   `json:"cores"`
	Stage Stage `json:"stage"`
	// AutoMemory means that the node's default memory settings are derived from the machine's memory. Earlier releases
	// did not write it.
	AutoMemory bool          `json:"sized,omitempty"`
	Boot       katakv.BootID `json:"boot"`
	// Single means that the node created its cluster with 'katakv serve --single'.
	Single bool `json:"single,omitempty"`
	// Logs is set when the node has created its logs. From then on none may be missing.
	Logs bool `json:"logs,omitempty"`
	// LeaseGrant is the longest lease that any process using the directory has granted. A node does not vote against a
	// leader while its grant lasts.
	LeaseGrant time.Duration `json:"promise,omitempty"`
	// Marks are the random marks of the last starts, the newest first, each of eight hexadecimal digits. See [Start].
	Marks string `json:"marks,omitempty"`
}

// Empty reports whether the directory belongs to no cluster.
func (id *Identity) Empty() bool { return id.Node == 0 }

// Active reports whether the node may take part in its cluster.
func (id *Identity) Active() bool { return id.Stage == Active }

// validate returns an error for values that no node can have.
func (id *Identity) validate() error {
	switch {
	case id.Cluster == 0:
		return errors.New("missing cluster id")
	case id.Node == 0:
		return errors.New("missing node id")
	case id.Cores < 1:
		return fmt.Errorf("invalid number of cores %d", id.Cores)
	case id.LeaseGrant < 0:
		return fmt.Errorf("invalid lease duration %v", id.LeaseGrant)
	case id.Stage != preparing && id.Stage != Prepared && id.Stage != Active && id.Stage != recovering:
		return fmt.Errorf("unknown stage %q", id.Stage)
	default:
		return nil
	}
}

// encode returns the contents of the file IDENTITY: indented JSON whose first field is a checksum of the rest.
func (id *Identity) encode() ([]byte, error) {
	if err := id.validate(); err != nil {
		return nil, err
	}
	text, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return nil, err
	}
	// The checksum line has its own opening brace, so the file remains one valid JSON object.
	rest := append(text[len("{\n"):], '\n')
	return append(checksumLine(rest), rest...), nil
}

// checksumLine returns the first line of a file, with the checksum of the rest.
func checksumLine(rest []byte) []byte {
	return fmt.Appendf(nil, checksumFormat, crc32.Checksum(rest, castagnoli))
}

// formatError is the unknown format of a file whose checksum matches.
type formatError int

func (f formatError) Error() string {
	if f == uncheckedFormat {
		return fmt.Sprintf("has format %d, from before the first release, and this program reads %d: use the program "+
			"that wrote it, or %s", int(f), formatVersion, katakv.RejoinAdvice)
	}
	return fmt.Sprintf("has format %d, this program reads %d: use the program that wrote it", int(f), formatVersion)
}

// decodeIdentity verifies the checksum of the file IDENTITY, then parses and validates it. The error is a formatError
// if the file is intact but has a format that this release does not read. Any other error describes corruption.
func decodeIdentity(data []byte) (Identity, error) {
	var version struct {
		Format int `json:"format"`
	}
	if len(data) < checksumLineBytes ||
		string(data[:checksumLineBytes]) != string(checksumLine(data[checksumLineBytes:])) {
		// The first format had no checksum, so such a file is old rather than corrupt.
		if json.Unmarshal(data, &version) == nil && version.Format == uncheckedFormat {
			return Identity{}, formatError(uncheckedFormat)
		}
		return Identity{}, errors.New("its checksum does not match")
	}
	// The format is decoded alone first, because the other fields of another format may not fit Identity.
	if err := json.Unmarshal(data, &version); err != nil {
		return Identity{}, err
	}
	if version.Format != formatVersion {
		return Identity{}, formatError(version.Format)
	}
	var id Identity
	if err := json.Unmarshal(data, &id); err != nil {
		return Identity{}, err
	}
	return id, id.validate()
}
