package bulkload

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/store/disk"
)

const (
	// CheckpointHeadBytes is how many bytes of the input are hashed to recognize it.
	CheckpointHeadBytes = 64 << 10

	checkpointVersion = 1
)

// Checkpoint saves the progress of a load in a file, so that an interrupted load can be resumed. Without a path it
// saves nothing.
type Checkpoint struct {
	path   string
	config *Config
	head   []byte // the first CheckpointHeadBytes of the input
	// target returns the id of the cluster that is written to; cluster caches it.
	target  func() (string, error)
	cluster string
}

// NewCheckpoint returns the checkpoint of the load that config describes.
func NewCheckpoint(ctx context.Context, path string, config *Config) *Checkpoint {
	ctx = context.WithoutCancel(ctx) // progress is also saved after an interruption
	return &Checkpoint{path: path, config: config, target: func() (string, error) { return targetCluster(ctx, config) }}
}

// checkpointFile is the content of the file, in JSON.
type checkpointFile struct {
	Version int    `json:"version"`
	Key     string `json:"key"`
	Prefix  string `json:"prefix"`
	// Database is the database that the load writes to.
	Database int `json:"database,omitempty"`
	// Hash, Document, Encoding and CSV are as in [Config].
	Hash     bool   `json:"hash,omitempty"`
	Document bool   `json:"document,omitempty"`
	Encoding string `json:"encoding,omitempty"`
	CSV      CSV    `json:"csv,omitzero"`
	Position
	// Head is the SHA-256 of the loaded part of the input, or of its first CheckpointHeadBytes if it is longer.
	Head string `json:"head"`
	// Cluster is the cluster that the load writes to. Files of earlier releases do not have it.
	Cluster string `json:"cluster,omitempty"`
}

// Begin prepares a bulk load for resuming: unless restart is set, it reads the progress file and sets Config.From to
// the saved position. It peeks at the beginning of the input, whose hash identifies it. It returns an error if the file
// belongs to a load with another input, format, key, prefix, database or cluster, since resuming would skip records
// that were never written.
func (s *Checkpoint) Begin(in *bufio.Reader, restart bool) error {
	head, err := in.Peek(CheckpointHeadBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("load: read the input: %w", err)
	}
	s.head = append([]byte{}, head...)
	if restart {
		return nil
	}
	data, err := os.ReadFile(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("load: read the progress file: %w", err)
	}
	var file checkpointFile
	if err := json.Unmarshal(data, &file); err != nil ||
		file.Version != checkpointVersion || file.Bytes < 0 || file.Lines < 0 {
		return fmt.Errorf("load: %s is not a valid progress file: remove it, or start over with --restart",
			s.path)
	}
	sameFormat := file.Hash == s.config.Hash && file.Document == s.config.Document &&
		file.Encoding == s.config.Encoding && file.CSV.sameLayout(s.config.CSV)
	if file.Bytes > 0 && !sameFormat {
		return fmt.Errorf("load: %s belongs to a load with different --hash, --document, --encoding or CSV flags: "+
			"repeat those flags, or start over with --restart", s.path)
	}
	if file.Head != s.hash(file.Bytes) || file.Key != s.config.Key ||
		file.Prefix != s.config.Prefix || file.Database != s.config.Database {
		return fmt.Errorf("load: %s belongs to the load of another file, key, prefix or database: "+
			"remove it, or start over with --restart", s.path)
	}
	if file.Bytes == 0 { // nothing was written, so the cluster does not matter
		return nil
	}
	if s.cluster, err = s.target(); err != nil {
		return fmt.Errorf("load: check that %s belongs to this cluster: %w", s.path, err)
	}
	if file.Cluster != "" && file.Cluster != s.cluster {
		return fmt.Errorf("load: %s belongs to a load into another cluster (%s, and this is %s): "+
			"remove it, or start over with --restart",
			s.path, file.Cluster, s.cluster)
	}
	s.config.From = file.Position
	return nil
}

// hash returns the hash of the input's first n bytes, but of no more than CheckpointHeadBytes.
func (s *Checkpoint) hash(n int64) string {
	sum := sha256.Sum256(s.head[:min(n, int64(len(s.head)))])
	return hex.EncodeToString(sum[:])
}

// Save atomically replaces the progress file by the load's position, together with what Begin needs to recognize the
// same load. If the id of the target cluster cannot be read yet, it saves nothing and returns nil.
func (s *Checkpoint) Save(p Progress) error {
	if s.path == "" {
		return nil
	}
	if s.cluster == "" && p.Records > 0 { // before the first record the cluster does not matter, and may not answer
		var err error
		if s.cluster, err = s.target(); err != nil {
			return nil // the next save tries again: without the cluster the progress would be useless
		}
	}
	data, err := json.Marshal(checkpointFile{
		Version: checkpointVersion, Key: s.config.Key, Prefix: s.config.Prefix, Database: s.config.Database,
		Position: p.Position, Head: s.hash(p.Bytes), Cluster: s.cluster,
		Hash: s.config.Hash, Document: s.config.Document, Encoding: s.config.Encoding, CSV: s.config.CSV,
	})
	if err != nil {
		return err
	}
	if err := disk.Replace(s.path, append(data, '\n'), 0o600); err != nil {
		return fmt.Errorf("write the progress file: %w", err)
	}
	return nil
}

// Remove deletes the file, if it exists.
func (s *Checkpoint) Remove() error {
	if s.path == "" {
		return nil
	}
	if err := os.Remove(s.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the progress file: %w", err)
	}
	return nil
}

// noCluster is what targetCluster returns for servers without the command KATA SESSION, such as Redis.
const noCluster = "none"

// targetCluster returns the id of the cluster that a load writes to, as the first address that answers reports it.
func targetCluster(ctx context.Context, config *Config) (string, error) {
	var failures error
	for _, addr := range config.Addrs {
		cluster, err := clusterAt(ctx, addr, config)
		if err == nil {
			return cluster, nil
		}
		failures = errors.Join(failures, err)
	}
	return "", failures
}

// clusterAt returns the id of the cluster at addr, which is part of every session token. A server without KATA SESSION,
// such as Redis, gives noCluster.
func clusterAt(ctx context.Context, addr string, config *Config) (string, error) {
	options := config.Access
	options.Timeout = config.Timeout
	conn, err := client.Dial(ctx, addr, options)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	token, err := conn.Do(ctx, "KATA", "SESSION")
	var refused *client.ReplyError
	switch {
	case errors.As(err, &refused) && refused.Prefix == "ERR":
		return noCluster, nil
	case err != nil:
		return "", fmt.Errorf("%s: %w", addr, err)
	}
	cluster, err := session.ClusterOf(token.Bytes)
	if err != nil {
		return "", fmt.Errorf("%s: the answer to KATA SESSION: %w", addr, err)
	}
	return cluster.String(), nil
}
