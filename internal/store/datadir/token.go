package datadir

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// tokenBytes makes two equal tokens as unlikely as two equal UUIDs.
const tokenBytes = 16

// JoinToken returns the token with which this directory, which belongs to no cluster, joins one. The first call
// generates it at random and stores it durably; later calls return the same token. So a node whose join reply was lost
// gets the same node id when it retries. The token is removed when the node becomes active: if the directory is emptied
// later, it belongs to a new node.
func (d *Dir) JoinToken() (string, error) {
	if !d.identity.Empty() {
		return "", fmt.Errorf("data directory %s already belongs to node %v", d.path, d.identity.Node)
	}
	text, err := os.ReadFile(d.file(joinName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("read the token for joining: %w", err)
	}
	token := strings.TrimSpace(string(text))
	if kept, err := hex.DecodeString(token); err == nil && len(kept) == tokenBytes {
		return token, nil
	}
	var b [tokenBytes]byte
	_, _ = rand.Read(b[:]) // never fails
	token = hex.EncodeToString(b[:])
	return token, d.replaceFile(joinName, []byte(token+"\n"))
}

// removeToken removes the token of an active node. After a crash the file may still exist; the next start removes it.
func (d *Dir) removeToken() error {
	if err := os.Remove(d.file(joinName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the token for joining: %w", err)
	}
	return nil
}
