package rediscli

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/base/resp"
)

// fetchRDB implements --rdb: it asks for a snapshot with SYNC, and writes it to a file or, for "-", to standard output.
// It does not offer "capa eof", so every server announces the length.
func (r *runner) fetchRDB() error {
	if _, err := r.send("REPLCONF", "rdb-only", "1"); err != nil { // a server may refuse the option
		return r.report(err)
	}
	if _, err := r.conn.Write(resp.AppendCommandStrings(nil, "SYNC")); err != nil {
		return r.report(err)
	}
	in := bufio.NewReader(r.conn)
	var header []byte
	for len(header) == 0 { // the server sends empty lines while it writes the snapshot
		line, err := in.ReadSlice('\n')
		if err != nil {
			return r.report(err)
		}
		header = bytes.TrimSpace(line)
	}
	size, err := strconv.ParseInt(strings.TrimPrefix(string(header), "$"), 10, 64)
	if err != nil {
		return fmt.Errorf("SYNC with master failed: %s", header)
	}
	r.warnf("SYNC sent to master, writing %d bytes to '%s'", size, r.rdbFile)
	if r.rdbFile == "-" {
		_, err = io.CopyN(r.Stdout, in, size)
	} else {
		err = copyToFile(r.rdbFile, in, size)
	}
	if errors.Is(err, io.EOF) {
		return errors.New("I/O Error reading RDB payload from socket")
	} else if err != nil {
		return err
	}
	r.warnf("Transfer finished with success.")
	return nil
}

// copyToFile writes in place, as the original does: the path may be a device, a pipe or a mounted file.
func copyToFile(path string, in io.Reader, size int64) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	_, err = io.CopyN(file, in, size)
	if info, _ := file.Stat(); err == nil && info != nil && info.Mode().IsRegular() {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}
