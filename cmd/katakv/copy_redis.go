package main

import (
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/base/filelock"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/disk"
)

// sentinelPasswordVariable is for sentinels that have a password of their own.
const sentinelPasswordVariable = "sentinel-password"

// redisFlags are the flags for TLS and authentication to a Redis, in addition to its URL.
type redisFlags struct {
	files        tlsconfig.Files
	passwordFile string
}

// register adds the flags for TLS and the password of the Redis server of an import or export. The password file can
// also be named by an environment variable.
func (f *redisFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.files.CA, "redis-ca", "",
		"with rediss://: CA certificate file (default: the system's CAs)")
	flags.StringVar(&f.files.Cert, "redis-cert", "",
		"with rediss://: client certificate file, which Redis requires by default")
	flags.StringVar(&f.files.Key, "redis-key", "", "private key file for --redis-cert")
	addVariable(cmd, &f.passwordFile, redisPasswordFileVariable, "read the Redis password from this file")
}

// source parses the URL of the Redis server of an import or export, and adds the passwords and TLS files from flags and
// variables. A password file overrides the variable, which overrides a password in the URL.
func (f *redisFlags) source(url string) (remote.Server, error) {
	source, err := remote.ParseURL(url)
	if err != nil {
		return source, usagef("%w", err)
	}
	if password := os.Getenv(config.EnvName(redisPasswordVariable)); password != "" {
		source.Password = password
	}
	if f.passwordFile != "" {
		if source.Password, err = tlsconfig.ReadPassword(redisPasswordFileVariable, f.passwordFile); err != nil {
			return source, &usageError{err}
		}
	}
	if password := os.Getenv(config.EnvName(sentinelPasswordVariable)); password != "" && source.Sentinels != nil {
		source.Sentinels.Password = password
	}
	if source.User != "" && source.Password == "" {
		return source, usagef("no password for Redis user %s: set $%s or --%s",
			source.User, config.EnvName(redisPasswordVariable), redisPasswordFileVariable)
	}
	if f.files == (tlsconfig.Files{}) {
		return source, nil
	}
	if source.TLS == nil {
		return source, usagef("--redis-ca, --redis-cert and --redis-key require a rediss:// URL")
	}
	if source.TLS, err = tlsconfig.ReadClientConfig(f.files, "--redis-"); err != nil {
		return source, &usageError{err}
	}
	return source, nil
}

// importRules and exportRules are the permissions that a user of the Redis needs, as ACL SETUSER takes them.
const (
	importRules = "~* &* +@read +@connection +@transaction +@pubsub +info +command +cluster|slots +psync +replconf " +
		"+config|get +config|set"
	exportRules = "~* +@read +@write +@connection +@transaction +info"
)

// closedWithoutCertificate reports whether Redis has closed a TLS connection on which this program presented no client
// certificate. Redis then probably requires one: its TLS alert may be lost when the connection is reset.
func closedWithoutCertificate(err error, source remote.Server) bool {
	closed := errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) || errors.Is(err, io.EOF)
	return closed && source.TLS != nil && len(source.TLS.Certificates) == 0
}

// explainRedis adds advice to an error from the Redis server of an import or export: which flag, variable or permission
// is missing. rules are the ACL rules that the Redis user needs. Error replies are quoted, not wrapped: for a wrapped
// [client.ReplyError], main would add advice on authenticating to the KataKV cluster, which is the wrong server.
func explainRedis(err error, source remote.Server, rules string) error {
	if errors.Is(err, remote.ErrSentinelAccess) {
		return fmt.Errorf("%w: put their password into $%s; a user goes into the URL, as ?sentinel_username=NAME", err,
			config.EnvName(sentinelPasswordVariable))
	}
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
		return fmt.Errorf("%w: pass the CA certificate with --redis-ca", err)
	}
	alert, ok := errors.AsType[*net.OpError](err)
	if ok && alert.Op == "remote error" || closedWithoutCertificate(err, source) {
		return fmt.Errorf("%w: pass a client certificate that Redis accepts with --redis-cert and --redis-key", err)
	}
	reply, ok := errors.AsType[*client.ReplyError](err)
	if !ok {
		return err
	}
	switch reply.Prefix {
	case "NOPERM":
		return fmt.Errorf("%s: grant the Redis user these permissions: ACL SETUSER NAME %s", reply.Text, rules)
	case "NOAUTH", "WRONGPASS":
		return fmt.Errorf("authentication to Redis failed (%s): "+
			"set $%s or --%s, and put the user name, if any, into the URL", reply.Text,
			config.EnvName(redisPasswordVariable), redisPasswordFileVariable)
	case "NOREPLICAS":
		return fmt.Errorf("the Redis rejects writes (%s): "+
			"after a cutover, make it writable with CONFIG SET min-slaves-to-write 0", reply.Text)
	}
	return err
}

const importStateVersion = 1

// importState keeps the progress of an import in a file.
type importState struct {
	path     string
	source   remote.Server
	database int
	cluster  katakv.ClusterID
}

// importStateFile is the content of the file, in JSON.
type importStateFile struct {
	Version        int    `json:"version"`
	Source         string `json:"source"`
	SourceDatabase int    `json:"sourceDatabase"`
	Database       int    `json:"database"`
	Cluster        string `json:"cluster"`
	keycopy.State
}

func (s *importState) file(state keycopy.State) importStateFile {
	return importStateFile{
		Version: importStateVersion, Source: s.source.Addr, SourceDatabase: s.source.Database, Database: s.database,
		Cluster: s.cluster.String(), State: state,
	}
}

// lock keeps other imports and exports from using the same state file until release is called. It locks a separate
// file, because each save replaces the state file and would lose a lock on it. release removes the lock file.
func (s *importState) lock() (release func(), err error) {
	name := s.path + ".lock"
	for {
		file, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o600)
		if err != nil {
			return nil, fmt.Errorf("lock the state file: %w", err)
		}
		// Other errors are ignored, since network file systems may not support locks.
		if err := filelock.Try(file); errors.Is(err, filelock.ErrHeld) {
			_ = file.Close()
			return nil, fmt.Errorf("another import or export has locked %s: stop it first", name)
		}
		if !unlinked(file) {
			return func() {
				_ = os.Remove(name) // before unlocking, so that it cannot be another run's lock file
				_ = filelock.Close(file)
			}, nil
		}
		// The previous holder removed the file between our open and our lock. A lock on a removed file excludes no
		// other process, so start again.
		_ = file.Close()
	}
}

// unlinked reports whether an open file has been removed, or replaced by another file of the same name.
func unlinked(file *os.File) bool {
	opened, err := file.Stat()
	if err != nil {
		return false
	}
	named, err := os.Stat(file.Name())
	return errors.Is(err, fs.ErrNotExist) || err == nil && !os.SameFile(opened, named)
}

// load returns the progress that an earlier import or export has saved, or an empty state if there is no file or
// restart is set. It rejects the file of another source, database or cluster: resuming from that would skip keys that
// were never copied.
func (s *importState) load(restart bool) (keycopy.State, error) {
	data, err := os.ReadFile(s.path)
	if errors.Is(err, fs.ErrNotExist) || restart {
		return keycopy.State{}, nil
	}
	if err != nil {
		return keycopy.State{}, fmt.Errorf("read the state file: %w", err)
	}
	var file importStateFile
	if err := json.Unmarshal(data, &file); err != nil || file.Version != importStateVersion {
		return keycopy.State{}, fmt.Errorf("%s is not a valid state file: remove it, or start over with --restart",
			s.path)
	}
	if own := s.file(file.State); own.Source != file.Source || own.SourceDatabase != file.SourceDatabase ||
		own.Database != file.Database || own.Cluster != file.Cluster {
		return keycopy.State{}, fmt.Errorf("%s belongs to another source, database or cluster: "+
			"choose another file with --state, or start over with --restart", s.path)
	}
	return file.State, nil
}

// remove deletes the state file after a cutover. The target is ahead of the source from then on, so replication must
// not resume.
func (s *importState) remove() error {
	if err := os.Remove(s.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the state file: %w", err)
	}
	return nil
}

// save atomically replaces the state file with the progress of an import or export. The file also identifies the
// source, database and cluster, so that only the same copy resumes from it.
func (s *importState) save(state keycopy.State) error {
	data, err := json.Marshal(s.file(state))
	if err != nil {
		return err
	}
	if err := disk.Replace(s.path, append(data, '\n'), 0o600); err != nil {
		return fmt.Errorf("write the state file: %w", err)
	}
	return nil
}
