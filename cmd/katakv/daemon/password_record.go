package daemon

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/katakv/katakv/internal/store/datadir"
)

// passwordRecord is what a node remembers of its watch-password-file or KATAKV_PASSWORD.
type passwordRecord struct {
	// Hash is that of the password, as in ACL GETUSER; empty: no password.
	Hash string `json:"hash"`
	// Replacing is set while this node still has to add that password, or to remove the others.
	Replacing bool `json:"replacing,omitempty"`
}

// passwordRecordFile is the path of the file with a [passwordRecord].
type passwordRecordFile string

func (c *Config) passwordRecord() passwordRecordFile {
	return passwordRecordFile(filepath.Join(c.Data, datadir.PasswordRecordName))
}

// read reports false if the file is absent or damaged.
func (f passwordRecordFile) read() (record passwordRecord, found bool, err error) {
	data, err := os.ReadFile(string(f))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return record, false, fmt.Errorf("read the record of the password: %w", err)
	}
	found = json.Unmarshal(data, &record) == nil
	return record, found, nil
}

func (f passwordRecordFile) write(record passwordRecord) error {
	data, _ := json.Marshal(record) // a string and a bool always encode
	return writeRecord(string(f), "password", data)
}
