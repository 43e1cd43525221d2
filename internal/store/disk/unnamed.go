package disk

import "os"

// CreateUnnamed creates a temporary file on the disk of a directory. It has no name there, so its space is freed when
// it is closed or the process dies.
func CreateUnnamed(dir string) (*os.File, error) {
	file, err := os.CreateTemp(dir, "temp-*.spool")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		_ = file.Close() // it is empty
		return nil, err
	}
	return file, nil
}
