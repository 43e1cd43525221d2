package daemon

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/katakv/katakv/cmd/katakv/reconfig"
	"github.com/katakv/katakv/cmd/katakv/redisconf"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/disk"
)

// configRecord is the path of the file with the [reconfig.Record] of the node's last start.
type configRecord string

func (c *Config) record() configRecord {
	return configRecord(filepath.Join(c.Data, datadir.ConfigRecordName))
}

// read returns nil if the file is absent or damaged.
func (f configRecord) read() (*reconfig.Record, error) {
	data, err := os.ReadFile(string(f))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if record := new(reconfig.Record); json.Unmarshal(data, record) == nil && record.Salt != "" {
		return record, nil
	}
	return nil, nil
}

// write leaves an equal file alone, so that a restart needs no disk space.
func (f configRecord) write(record *reconfig.Record) error {
	data, _ := json.Marshal(record) // strings always encode
	if old, err := os.ReadFile(string(f)); err == nil && bytes.Equal(old, data) {
		return nil
	}
	return writeRecord(string(f), "configuration", data)
}

// writeRecord durably replaces the file that records something of a start, which what names.
func writeRecord(path, what string, data []byte) error {
	err := disk.Replace(path, data, 0o600)
	if err == nil {
		err = disk.SyncDir(filepath.Dir(path))
	}
	if err != nil {
		return fmt.Errorf("record the %s: %w", what, err)
	}
	return nil
}

// replace records a whole configuration.
func (f configRecord) replace(c *reconfig.Configuration) error {
	salt := rand.Text()
	if last, _ := f.read(); last != nil { // an unreadable file is overwritten
		salt = last.Salt
	}
	return f.write(c.Record(salt))
}

// recordedACLFile is an ACL file whose users are recorded after ACL SAVE and ACL LOAD. Otherwise the next start would
// take them for an edit, and undo what has been changed through other nodes since.
type recordedACLFile struct {
	*redisconf.Accounts
	cfg *Config
	// writing orders the changes of the record. Only these two commands wait for it.
	writing sync.Mutex
}

// Save implements [server.ACLFile].
func (f *recordedACLFile) Save(users []*access.User) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	if err := f.Accounts.Save(users); err != nil {
		return err
	}
	users, err := f.Users() // as the next start reads them, with KATAKV_PASSWORD
	if err != nil {
		return err
	}
	return f.recordLocked(users)
}

func (f *recordedACLFile) loaded(users []*access.User) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	return f.recordLocked(users)
}

func (f *recordedACLFile) recordLocked(users []*access.User) error {
	last, err := f.cfg.record().read()
	if last == nil {
		return err
	}
	return f.cfg.record().write(last.WithUsers(users))
}
